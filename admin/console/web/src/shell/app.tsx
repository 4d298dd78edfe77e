import { useEffect, useLayoutEffect, useErrorBoundary, useRef } from "preact/hooks";
import { Problem } from "../data/api";
import { exactNumbers } from "../data/json";
import { watchChanges } from "../data/live";
import { useRoute } from "../data/route";
import { loadSession, session, useCan, type Session } from "../data/session";
import { useStore } from "../data/store";
import { RemedyButton } from "../pages/remedy";
import { Button } from "../ui/button";
import { closeDialog, CurrentDialog } from "../ui/dialog";
import { Page, Skeleton } from "../ui/layout";
import { Failure } from "../ui/loaded";
import { MissingNodes } from "../ui/missing-nodes";
import { RemedyView } from "../ui/plan";
import { Toasts } from "../ui/toast";
import { Gate, SignIn } from "./gate";
import { listenForKeys } from "./keys";
import { CurrentPage } from "./pages";
import { Sidebar, SignOut } from "./sidebar";

/** Keeps the navigation usable if a page cannot be rendered. */
function GuardedPage({ path }: { path: string }) {
  const [error, reset] = useErrorBoundary((error) => console.error(error)) as [Error | undefined, () => void];
  return error ? (
    <Page title="Error">
      <Failure error={error} retry={reset} />
    </Page>
  ) : (
    <CurrentPage path={path} />
  );
}

function Shell({ caller }: { caller: Session }) {
  const { path } = useRoute();
  const main = useRef<HTMLElement>(null);
  const shown = useRef(path);
  useEffect(listenForKeys, []);
  useEffect(watchChanges, []);
  useEffect(() => closeDialog, []); // the next caller must not get the plan of this one
  // A later effect would take the focus from an input of the new page in which the user has begun to type.
  useLayoutEffect(() => {
    if (shown.current === path) return;
    shown.current = path;
    scrollTo(0, 0);
    main.current?.focus({ preventScroll: true });
  }, [path]);
  return (
    <div class="shell">
      <Sidebar caller={caller} skip={() => main.current?.focus()} />
      <main ref={main} tabIndex={-1}>
        <MissingNodes>Counts and lists cover only the other nodes.</MissingNodes>
        <GuardedPage key={path} path={path} />
      </main>
      <CurrentDialog />
      <Toasts />
    </div>
  );
}

export function App() {
  const caller = useStore(session);
  const reader = useCan("read");
  useEffect(() => void loadSession(), []);
  if (!exactNumbers) {
    return (
      <Gate title="Update your browser">
        <p>This one would round large numbers in ids and args, because it lacks JSON.rawJSON.</p>
      </Gate>
    );
  }
  if (caller === undefined) return <Skeleton lines={0} />;
  if (caller instanceof Problem && caller.status === 401) return <SignIn />;
  if (caller instanceof Error) {
    return (
      <Gate title="Cannot reach the API">
        <p>{caller.message}</p>
        <Button onClick={() => void loadSession()}>Try again</Button>
      </Gate>
    );
  }
  if (!reader) {
    return (
      <Gate title="Not allowed">
        <p>{`The role ${caller.role} can ${caller.role === "worker" ? "run" : "insert"} jobs, but cannot read them.`}</p>
        {caller.can_sign_out && <SignOut text />}
      </Gate>
    );
  }
  return (
    <RemedyView.Provider value={RemedyButton}>
      <Shell key={[caller.actor, caller.role, caller.queues].join()} caller={caller} />
    </RemedyView.Provider>
  );
}
