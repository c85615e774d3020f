// The page of a Compose project.
import { Act } from "../act";
import { send, usePoll } from "../api";
import { secondsOf } from "../format";
import { useIdentity } from "../identity";
import { List } from "../list";
import { Ago, Pending, Problem, Section } from "../parts";
import { jobColumns } from "../workloads/jobs";
import { serviceColumns } from "../workloads/services";
import type { JobRow, ServiceRow } from "../workloads/types";
import { FailureCause, isActive, MemberLink, projectURL, StateOf } from "./common";
import { Releases } from "./releases";
import type { Operation, Project } from "./types";

// A link can come from any label. With ".." or ":", the name would select another route.
const nameSyntax = /^\w[\w.-]*(\/\w[\w.-]*)*$/;

export function OneProject({ name }: { name: string }) {
  const isValid = nameSyntax.test(name);
  const { value: p, failure } = usePoll<Project>(isValid ? projectURL(name) : null, 1000);
  if (!isValid || failure?.status === 404)
    return (
      <p class="none">
        Project {name} not found. It may have been deleted. <a href="#/projects">All projects</a>
      </p>
    );
  if (!p) return <Pending failure={failure} />;
  const [latest] = p.releases;
  const members = { plain: true, query: { project: name }, every: 3000, none: "None." };
  return (
    <>
      <div class="title">
        <h1>{name}</h1>
        {latest && (
          <>
            <StateOf release={latest} />
            <span class="dim">
              release {latest.number}
              {p.current && p.current !== latest.number && ` · the last to succeed was release ${p.current}`}
            </span>
          </>
        )}
      </div>
      <Problem failure={failure} />
      {p.problem && <p class="reason warn">{p.problem}</p>}
      {p.awaitsUpdate && (
        <p class="reason warn">
          <code>muster compose up</code> has stopped services to update their volumes. If it was interrupted, run it
          again.
        </p>
      )}
      {[p.deployment, p.command].map(
        op => op && needsAttention(op) && <Progress key={op.id} project={name} op={op} mayCancel={op === p.deployment} />,
      )}
      <Section title="Services">
        <List<ServiceRow> {...members} what="services" caption="Services" columns={serviceColumns} keyOf={s => s.id} />
      </Section>
      <Section title="Jobs">
        <List<JobRow> {...members} what="jobs" caption="Jobs" columns={jobColumns} keyOf={j => j.id} />
      </Section>
      <Section title="Releases">
        <Releases of={p} />
      </Section>
    </>
  );
}

const needsAttention = (op: Operation) => isActive(op.state) || !!(op.failure ?? op.notDeployed ?? op.warnings);

const outcomes = {
  running: "is in progress",
  undoing: "is being undone",
  succeeded: "has succeeded",
  undone: "was undone",
  failed: "has failed",
  superseded: "was superseded",
};

/** Progress shows the steps of an operation, and after its end what it has left unfinished. */
function Progress({ project, op, mayCancel }: { project: string; op: Operation; mayCancel: boolean }) {
  const { may } = useIdentity();
  const active = isActive(op.state);
  const title = op.release ? `Release ${op.release}` : `muster compose ${op.kind}`;
  return (
    <section class={active ? "reason info" : "reason warn"}>
      <header>
        <h2>
          {title} {outcomes[op.state]}
        </h2>
        {mayCancel && may.deploy && op.state === "running" && (
          <span class="actions">
            <Act
              title="Cancel"
              question={`Cancel ${op.release ? `release ${op.release}` : "the deployment"} of ${project}?`}
              sure="Cancel the release"
              dismiss="Let it continue"
              work={() => send("POST", projectURL(project, ":cancel"))}
            >
              The services that it has changed return to their last good state, and its new services are removed. Data
              is not changed, and a one-time job that has started is not interrupted. If the project was not running
              before, the release only stops.
            </Act>
          </span>
        )}
      </header>
      <p class="dim">
        Started <Ago at={secondsOf(op.began)} /> ago
      </p>
      {op.failure && <FailureCause of={op.failure} />}
      {active && (
        <ol class="steps">
          {op.steps.map(s => (
            <li key={s.id}>
              <MemberLink id={s.id} /> <span class="dim">· {s.status || (s.done ? "done" : "waiting")}</span>
            </li>
          ))}
        </ol>
      )}
      {op.held && <p>It waits for a promotion, for the next wave, or for the services of an earlier release.</p>}
      {op.remainders?.map(r => (
        <p>
          <b>Not undone:</b> {r.name}: {r.reason}
        </p>
      ))}
      {op.notDeployed && (
        <p>
          <b>Not deployed:</b> {op.notDeployed.join(", ")}
        </p>
      )}
      {op.warnings?.map(text => (
        <p>
          <b>Warning:</b> {text}
        </p>
      ))}
    </section>
  );
}
