// The version history of a service or job, with diffs and rollback.
import { useState } from "preact/hooks";
import { Act } from "../act";
import { never, usePoll } from "../api";
import { secondsOf } from "../format";
import { Clock, Pending, State } from "../parts";
import { Diff } from "./code";
import { definitionURL, type Kind } from "./kinds";
import type { Definition, Version } from "./types";

interface Props {
  kind: Kind;
  id: string;
  mayChange: boolean;
}

const useVersion = ({ kind, id }: Props, number: number | undefined) =>
  usePoll<Definition>(number ? definitionURL(kind, id, "yaml", number) : null, never);

export function Versions(p: Props) {
  const { value, failure } = usePoll<{ history: Version[] }>(p.kind.versionsURL(p.id), 3000);
  if (!value) return <Pending failure={failure} />;
  const { history } = value;
  return (
    <>
      <ol class="versions">
        {history.map((v, i) => (
          <Entry key={v.number} {...p} version={v} previous={history[i + 1]} current={history[0]!} />
        ))}
      </ol>
      <p class="dim">A version is stable if {p.kind.stableMeans}. A rollback creates a new version.</p>
    </>
  );
}

function Entry({
  version: v,
  previous,
  current,
  ...p
}: Props & { version: Version; previous: Version | undefined; current: Version }) {
  const [open, setOpen] = useState(v.number === current.number);
  const before = useVersion(p, open ? previous?.number : undefined);
  const after = useVersion(p, open ? v.number : undefined);
  const time = v.version ?? v.createdAt;
  return (
    <li class="card">
      <header>
        <h2>Version {v.number}</h2>
        {v.number === current.number && <span class="state info">current</span>}
        {v.stable && <State of="stable" />}
        <span class="dim">
          {time && [<Clock at={secondsOf(time)} />, " · "]}
          {!v.changed
            ? v.number === 1
              ? "created"
              : "oldest stored version"
            : v.changed.length
              ? `changed ${v.changed.join(", ")}`
              : "restarted"}
          {v.images?.map(i => i.digest && ` · ${i.digest.slice(0, 19)}`)}
        </span>
        <span class="actions">
          <button aria-expanded={open} onClick={() => setOpen(!open)}>
            {open ? "Hide" : "Show"} changes
          </button>
          {p.mayChange && v.number !== current.number && <RollBack {...p} target={v.number} />}
        </span>
      </header>
      {open &&
        (after.value && (before.value || !previous) ? (
          <Diff before={before.value?.text ?? ""} after={after.value.text} />
        ) : (
          <Pending failure={after.failure ?? before.failure} />
        ))}
    </li>
  );
}

function RollBack({ target, ...p }: Props & { target: number }) {
  const [shown] = useState<{ target?: Definition | undefined; current?: Definition | undefined }>({});
  const work = async () => {
    if (!shown.target || !shown.current) throw new Error("The versions have not been loaded yet.");
    await p.kind.rollBack(p.id, shown.target, shown.current);
  };
  return (
    <Act
      wide
      title={`Roll back to ${target}`}
      question={`Roll ${p.id} back to version ${target}?`}
      sure="Roll back now"
      work={work}
    >
      <Preview {...p} target={target} shown={shown} />
    </Act>
  );
}

/** Preview shows what a rollback changes, and records the versions that the user has seen in shown. */
function Preview({ target, shown, ...p }: Props & { target: number; shown: object }) {
  const current = usePoll<Definition>(definitionURL(p.kind, p.id), never);
  const earlier = useVersion(p, target);
  Object.assign(shown, { target: earlier.value, current: current.value });
  if (!current.value || !earlier.value) return <Pending failure={current.failure ?? earlier.failure} />;
  return (
    <>
      <p>Changes from the current version {current.value.number}:</p>
      <Diff before={current.value.text} after={earlier.value.text} />
    </>
  );
}
