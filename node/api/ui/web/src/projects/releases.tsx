// The releases of a project, with their differences and rollback.
import { useEffect, useState } from "preact/hooks";
import { Act } from "../act";
import { failureOf, never, send, usePoll, type Failure } from "../api";
import { secondsOf } from "../format";
import { useIdentity } from "../identity";
import { Clock, Pending } from "../parts";
import { readPlan } from "../workloads/kinds";
import { Changes, FailureCause, isActive, projectURL, StateOf } from "./common";
import type { Project, Release, ReleaseDiff, RollbackPlan } from "./types";

export function Releases({ of: p }: { of: Project }) {
  if (p.releases.length === 0) return <p class="none">None.</p>;
  return (
    <ol class="versions">
      {p.releases.map(r => (
        <Entry key={r.number} project={p} release={r} />
      ))}
    </ol>
  );
}

function Entry({ project: p, release: r }: { project: Project; release: Release }) {
  const { may } = useIdentity();
  const [open, setOpen] = useState(false);
  const facts = [
    r.author && `by ${r.author}`,
    r.rollbackTo && `rollback to ${r.rollbackTo}`,
    r.changes && `changed ${r.changes.join(", ")}`,
  ];
  return (
    <li class="card">
      <header>
        <h2>Release {r.number}</h2>
        {r.number === p.current ? <span class="state info">current</span> : <StateOf release={r} />}
        <span class="dim">
          {r.adopted ? "deployed before the history began" : <Clock at={secondsOf(r.time)} />}
          {facts.filter(Boolean).map(fact => ` · ${fact}`)}
        </span>
        {may.deploy && (
          <span class="actions">
            <button aria-expanded={open} onClick={() => setOpen(!open)}>
              {open ? "Hide" : "Show"} changes
            </button>
            {r.state === "succeeded" && r !== p.releases[0] && <RollBack project={p} target={r.number} />}
          </span>
        )}
      </header>
      {r.message && <p>{r.message}</p>}
      {r.failure && <FailureCause of={r.failure} />}
      {open && <Differences project={p.name} release={r} />}
    </li>
  );
}

function Differences({ project, release: r }: { project: string; release: Release }) {
  const active = isActive(r.state);
  const { value, failure } = usePoll<ReleaseDiff>(projectURL(project, ":diff", { to: r.number }), active ? 3000 : never);
  if (!value) return <Pending failure={failure} />;
  return (
    <>
      <p class="dim">
        {value.from
          ? `Changes from release ${value.from}${active ? " so far" : ""}:`
          : "The history has no earlier release that has succeeded."}
      </p>
      <Changes of={value.changes} />
    </>
  );
}

interface Preview {
  plan?: RollbackPlan;
  revision?: number; // of the project when the plan was made
  risk?: string; // why the rollback needs force
  failure?: Failure;
}

/** previewRollback makes a dry run. A conflict that goes away with force is the risk to a volume's data. */
async function previewRollback({ name, revision }: Project, release: number): Promise<Preview> {
  const path = projectURL(name, ":rollback", { dryRun: "true" });
  const plan = (force: boolean) => send("POST", path, { release, force }).then(readPlan<RollbackPlan>);
  try {
    return { plan: await plan(false), revision };
  } catch (e) {
    const failure = failureOf(e);
    if (failure.status !== 409) throw e;
    return { plan: await plan(true), revision, risk: failure.message };
  }
}

function RollBack({ project, target }: { project: Project; target: number }) {
  const [preview, setPreview] = useState<Preview>({});
  const work = (form: FormData) =>
    send("POST", projectURL(project.name, ":rollback", { ifRevision: preview.revision }), {
      release: target,
      force: form.has("force"),
    }).then(() => scrollTo(0, 0)); // to its progress
  return (
    <Act
      wide
      title={`Roll back to ${target}`}
      question={`Roll ${project.name} back to release ${target}?`}
      sure="Roll back now"
      blocked={!preview.plan || !!preview.plan.conflict}
      work={work}
      fields={
        preview.risk && (
          <label>
            <input type="checkbox" name="force" required /> Force the rollback: the older images can read this data
          </label>
        )
      }
    >
      <DryRun project={project} target={target} preview={preview} onChange={setPreview} />
    </Act>
  );
}

/** DryRun is mounted while the dialog is open. It plans once, so that the user confirms what they have read. */
function DryRun(p: { project: Project; target: number; preview: Preview; onChange: (next: Preview) => void }) {
  useEffect(() => {
    let isOpen = true;
    void previewRollback(p.project, p.target)
      .catch(e => ({ failure: failureOf(e) }))
      .then(preview => isOpen && p.onChange(preview));
    return () => {
      isOpen = false;
      p.onChange({});
    };
  }, []);
  const { plan, risk, failure } = p.preview;
  if (!plan) return <Pending failure={failure} />;
  return (
    <div class="changes">
      <p>
        A new release restores the services, images, secrets and configs of release {p.target}. It changes no data, and
        runs no one-time job.
      </p>
      <Changes of={plan.changes} />
      {plan.warnings.map(text => (
        <p class="reason warn">{text}</p>
      ))}
      {risk && (
        <div class="reason bad">
          <p>
            <b>An older image would start on a volume that a newer one has used.</b> It may fail, or damage the data.
            The box below has the effect of <code>--force</code>.
          </p>
          <p class="dim">{risk}</p>
        </div>
      )}
      {plan.conflict && <p class="reason bad">{plan.conflict}</p>}
    </div>
  );
}
