// Small components shared by all views.
import type { ComponentChildren } from "preact";
import { useEffect, useReducer, useState } from "preact/hooks";
import type { Failure } from "./api";
import { clock, megabytes, moment, number, ownerOf, shortID, span } from "./format";
import { to } from "./route";
import type { Amounts } from "./types";

const good = ["running", "up", "connected", "healthy", "runs", "succeeded", "direct", "stable", "attached", "in use"];
const bad = [
  "failed",
  "lost",
  "error",
  "dropped",
  "gone",
  "gone by operator",
  "unreachable",
  "unhealthy",
  "silent",
  "disconnected",
  "unknown",
  "quarantined",
  "down",
];
const busy = [
  "staging",
  "starting",
  "killing",
  "pending",
  "awaited",
  "draining",
  "limited",
  "tightened",
  "freezing",
  "waits",
  "is changed",
  "not all ready",
  "degraded",
  "relayed",
  "connecting",
  "orphaned",
  "undoing",
  "undone",
];

export const tone = (state: string) =>
  good.includes(state)
    ? "good"
    : bad.includes(state)
      ? "bad"
      : busy.includes(state)
        ? "warn"
        : state === "deploying"
          ? "info"
          : "";

// Labels for the states whose names in the API do not read well.
const labels = new Map([
  ["silent", "unresponsive"],
  ["awaited", "not re-registered"],
  ["runs", "running"],
  ["waits", "waiting"],
  ["is changed", "deploying"],
  ["calm", "not limited"],
  ["leads", "became leader"],
  ["leads no more", "stepped down"],
]);

/** stateLabel returns the text that is shown for a state. */
export const stateLabel = (state: string) => labels.get(state) ?? state;

export function State({ of: state }: { of: string }) {
  return <span class={`state ${tone(state)}`}>{stateLabel(state)}</span>;
}

/** useClock renders the component again at an interval in milliseconds, to keep relative times current. */
function useClock(every: number) {
  const [, tick] = useReducer((n: number) => n + 1, 0);
  useEffect(() => {
    const timer = setInterval(tick, every, 0);
    return () => clearInterval(timer);
  }, [every]);
}

export function Ago({ at }: { at: number | undefined }) {
  useClock(10_000);
  if (!at) return null;
  return (
    <time dateTime={new Date(at * 1000).toISOString()} title={moment(at)}>
      {span(Date.now() / 1000 - at)}
    </time>
  );
}

export const Clock = ({ at }: { at: number }) => (
  <time dateTime={new Date(at * 1000).toISOString()} title={moment(at)}>
    {clock(at)}
  </time>
);

/** TaskLink names the task of a service or job by its owner and its short ID. */
export function TaskLink({ framework, id, children }: { framework: string; id: string; children?: ComponentChildren }) {
  const owner = ownerOf(id);
  return (
    <a href={to(["task", framework, id])} title={owner && id}>
      {children ?? (owner ? [owner.id + " ", <code class="dim">{owner.short}</code>] : id)}
    </a>
  );
}
export const NodeLink = ({ id, name }: { id: string; name: string }) => <a href={to(["node", id])}>{name}</a>;
export const FrameworkLink = ({ id, name }: { id: string; name: string }) => (
  <a href={to(["framework", id])}>{name || shortID(id)}</a>
);
export const RoleLink = ({ name }: { name: string }) => <a href={to(["role", name])}>{name}</a>;

export const ServiceLink = ({ id }: { id: string }) => (
  <a href={to(["service", ...id.split("/").filter(Boolean)])}>{"/" + id.replace(/^\//, "")}</a>
);
export const JobLink = ({ id }: { id: string }) => <a href={to(["job", id])}>{id}</a>;
export const ProjectLink = ({ name }: { name: string }) => <a href={to(["project", ...name.split("/")])}>{name}</a>;

/** ProjectFact links a service or job to its Compose project, if it has one. */
export function ProjectFact({ labels }: { labels: Record<string, string> | undefined }) {
  const name = labels?.["muster.compose.project"];
  return <Fact name="Project">{name && <ProjectLink name={name} />}</Fact>;
}

/** Meter draws part as a fraction of whole, followed by an optional second segment. */
export function Meter({ part, more = 0, whole, label }: { part: number; more?: number; whole: number; label: string }) {
  const percent = (v: number) => `${whole > 0 ? Math.min(100, (100 * v) / whole) : 0}%`;
  return (
    <span class="meter" role="img" aria-label={label} title={label}>
      <i style={{ width: percent(part) }} />
      <i class="more" style={{ width: percent(more) }} />
    </span>
  );
}

/** Taken shows how much of a node's CPUs or memory is allocated, with a meter. */
export function Taken({
  of,
  total,
  which,
}: {
  of: Amounts | undefined;
  total: Amounts | undefined;
  which: "cpus" | "mem";
}) {
  if (!total) return <span class="dim">–</span>;
  const text = which === "cpus" ? (v: number) => number(v) : megabytes;
  const label = `${text(of?.[which] ?? 0)} of ${text(total[which])} allocated`;
  return (
    <span class="taken">
      <Meter part={of?.[which] ?? 0} whole={total[which]} label={label} />
      <span aria-hidden="true">
        {text(of?.[which] ?? 0)} <small>/ {text(total[which])}</small>
      </span>
    </span>
  );
}

export function Facts({ children }: { children: ComponentChildren }) {
  return <dl class="facts">{children}</dl>;
}

export function Fact({ name, children }: { name: string; children: ComponentChildren }) {
  if (children === undefined || children === null || children === "" || children === false) return null;
  return (
    <div>
      <dt>{name}</dt>
      <dd>{children}</dd>
    </div>
  );
}

export function Section({
  title,
  aside,
  children,
  id,
}: {
  title: ComponentChildren;
  aside?: ComponentChildren;
  children: ComponentChildren;
  id?: string;
}) {
  return (
    <section id={id}>
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** Problem shows the error of a failed request. */
export function Problem({ failure }: { failure: Failure | undefined }) {
  if (!failure) return null;
  return (
    <p class="problem" role="alert">
      {failure.message}
    </p>
  );
}

export const Loading = () => <p class="dim loading">Loading…</p>;

/** Pending shows the error of a request that has no result yet, or that it is in progress. */
export const Pending = ({ failure }: { failure: Failure | undefined }) =>
  failure ? <Problem failure={failure} /> : <Loading />;

/** Card is a section with a frame. */
export function Card({
  title,
  aside,
  children,
}: {
  title: ComponentChildren;
  aside?: ComponentChildren;
  children: ComponentChildren;
}) {
  return (
    <section class="card">
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  );
}

/** Choice is a row of buttons, one of which is selected. */
export function Choice<T extends string>(p: {
  label: string;
  options: readonly T[];
  value: T;
  onChange: (value: T) => void;
}) {
  return (
    <span class="choice" role="group" aria-label={p.label}>
      {p.options.map(option => (
        <button type="button" aria-pressed={option === p.value} onClick={() => p.onChange(option)}>
          {option}
        </button>
      ))}
    </span>
  );
}

/** Tabs links to the parts of a page. The first tab is the default. */
export function Tabs({ path, names, current }: { path: string[]; names: string[]; current: string }) {
  return (
    <nav class="tabs" aria-label="Sections">
      {names.map((name, i) => (
        <a
          href={to(path, { tab: i ? name.toLowerCase() : undefined })}
          aria-current={name.toLowerCase() === current ? "page" : undefined}
        >
          {name}
        </a>
      ))}
    </nav>
  );
}

/** Copy copies a text to the clipboard. Browsers allow that only over HTTPS and on localhost. */
export function Copy({ text, label }: { text: string; label: string }) {
  const [result, setResult] = useState("");
  if (!navigator.clipboard) return null;
  const copy = () =>
    navigator.clipboard.writeText(text).then(
      () => setResult("Copied"),
      () => setResult("Not allowed"),
    );
  return (
    <button aria-label={`Copy ${label}`} onClick={copy} onBlur={() => setResult("")}>
      {result || "Copy"}
    </button>
  );
}
