import { ChevronRight, CircleAlert, CircleCheck, Info, TriangleAlert, type IconNode } from "lucide";
import { Fragment, type ComponentChildren } from "preact";
import { useEffect } from "preact/hooks";
import { showControls } from "../data/json";
import { Icon } from "./icon";
import type { Tone } from "./state";

interface Children {
  children?: ComponentChildren;
}

interface PageProps extends Children {
  title: string;
  badges?: ComponentChildren;
  summary?: ComponentChildren;
  /** Links to the pages above this one, as text and address. */
  crumbs?: [string, string][];
  actions?: ComponentChildren;
}

export function Page({ title, badges, summary, crumbs, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${showControls(title)} · Coppice`;
  }, [title]);
  return (
    <div class="stack">
      <div class="page-header">
        <div class="stack tight">
          {crumbs && (
            <nav class="crumbs" aria-label="Breadcrumb">
              {crumbs.map(([text, link]) => (
                <Fragment key={link}>
                  <a href={link}>{text}</a>
                  <Icon of={ChevronRight} />
                </Fragment>
              ))}
            </nav>
          )}
          <div class="row">
            <h1>{title}</h1>
            {badges}
          </div>
          {summary && <p class="muted wrap">{summary}</p>}
        </div>
        <div class="row">{actions}</div>
      </div>
      {children}
    </div>
  );
}

/** A box with an optional heading. Flush content, such as a table, reaches its edges. */
export function Card({ title, actions, flush, children }: Children & { title?: string; actions?: ComponentChildren; flush?: boolean }) {
  return (
    <section class="card">
      {title && (
        <div class="card-header">
          <h2>{title}</h2>
          <div class="row">{actions}</div>
        </div>
      )}
      {flush ? children : <div class="card-body stack">{children}</div>}
    </section>
  );
}

export const toneIcons: Record<Tone, IconNode> = { neutral: Info, info: Info, good: CircleCheck, warn: TriangleAlert, bad: CircleAlert };

export function Notice({ tone, alert, children }: Children & { tone: Tone; alert?: boolean }) {
  return (
    <div class={`notice ${tone}`} role={alert ? "alert" : undefined}>
      <Icon of={toneIcons[tone]} />
      <div class="stack tight grow">{children}</div>
    </div>
  );
}

interface EmptyProps extends Children {
  icon: IconNode;
  title: string;
  tone?: Tone;
  action?: ComponentChildren;
}

/** Says why there is nothing to show, and what to do next. */
export function Empty({ icon, title, tone = "neutral", action, children }: EmptyProps) {
  return (
    <div class={`empty ${tone}`}>
      <Icon of={icon} />
      <strong>{title}</strong>
      {children && <p>{children}</p>}
      {action}
    </div>
  );
}

export function Skeleton({ lines = 5 }: { lines?: number }) {
  return (
    <div class="skeleton" role="status" aria-busy="true">
      <span class="sr-only">Loading</span>
      {Array.from({ length: lines }, (_, i) => (
        <i key={i} />
      ))}
    </div>
  );
}

export function Figures({ children }: Children) {
  return <dl class="figures">{children}</dl>;
}

export function Figure({ name, value, note, href }: { name: string; value: string; note?: string; href?: string }) {
  return (
    <div class="figure">
      <dt>{name}</dt>
      <dd>
        {href ? (
          <a href={href} aria-label={`${name}: ${value}`}>
            {value}
          </a>
        ) : (
          value
        )}
      </dd>
      {note && <dd class="note">{note}</dd>}
    </div>
  );
}

/** A list of names and values. Empty values are left out. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(of).map(([name, value]) =>
        value ? (
          <Fragment key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </Fragment>
        ) : null,
      )}
    </dl>
  );
}

export function Tabs({ name, tabs }: { name: string; tabs: { text: string; href: string; current: boolean }[] }) {
  return (
    <nav class="tabs" aria-label={name}>
      {tabs.map((tab) => (
        <a key={tab.text} href={tab.href} aria-current={tab.current ? "page" : undefined}>
          {tab.text}
        </a>
      ))}
    </nav>
  );
}
