import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { signIn } from "../data/session";
import { Button } from "../ui/button";
import { Field } from "../ui/form";
import { Notice } from "../ui/layout";

export function Brand() {
  return (
    <a class="brand" href="#/">
      <img src="icon.svg" width={26} height={26} alt="" />
      Coppice
    </a>
  );
}

/** A page for whoever cannot use the console yet. */
export function Gate({ title, children }: { title: string; children: ComponentChildren }) {
  return (
    <main class="gate">
      <div class="card stack">
        <Brand />
        <h1>{title}</h1>
        {children}
      </div>
    </main>
  );
}

export function SignIn() {
  const [token, setToken] = useState("");
  const [error, setError] = useState<Error>();
  return (
    <Gate title="Sign in">
      <form
        class="stack"
        onSubmit={(event) => {
          event.preventDefault();
          signIn(token).catch(setError);
        }}
      >
        <Field label="Token" secret required autofocus value={token} onChange={setToken} />
        {error && (
          <Notice tone="bad" alert>
            {error.message}
          </Notice>
        )}
        <Button submit kind="primary">
          Sign in
        </Button>
      </form>
      <p class="muted small">
        Create a token with <code>coppice token create</code>, or open the login link that <code>coppice serve</code> printed.
      </p>
    </Gate>
  );
}
