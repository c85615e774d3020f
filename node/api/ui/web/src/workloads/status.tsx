// What is happening to a service: its deployment, its canary and its last failure.
import { Act } from "../act";
import { send, usePoll } from "../api";
import { secondsOf } from "../format";
import { AgentLink } from "../nodename";
import { Ago, Problem, ServiceLink, tone } from "../parts";
import { to } from "../route";
import { Rollout } from "./instances";
import { appURL, service } from "./kinds";
import type { Deployment, ServiceView, Step } from "./types";

export function Status({ view }: { view: ServiceView }) {
  const { app: a, why, condition } = view;
  const last = a.lastTaskFailure;
  const troubled = condition === "down" || condition === "degraded";
  return (
    <>
      {why && (troubled || a.deployments.length === 0) && (
        <p class={`reason ${tone(condition)}`}>
          {why}
          {last &&
            troubled &&
            last.version >= a.version && [
              " ",
              <a href={to(service.path(a.id), { tab: "logs", task: last.taskId })}>View its logs</a>,
            ]}
        </p>
      )}
      {a.deployments.length > 0 && <InProgress view={view} progress={troubled ? undefined : why} />}
    </>
  );
}

export function LastFailure({ view: { app: a } }: { view: ServiceView }) {
  const last = a.lastTaskFailure!;
  return (
    <>
      {last.message || last.state}
      <p class="dim">
        <Ago at={secondsOf(last.timestamp)} /> ago on <AgentLink id={last.slaveId} host={last.host} />
      </p>
    </>
  );
}

function InProgress({
  view: { app: a, mayChange, version, deploymentFailed },
  progress,
}: {
  view: ServiceView;
  progress: string | undefined;
}) {
  const { value, failure } = usePoll<Deployment[]>("v2/deployments");
  const d = value?.find(d => d.id === a.deployments[0]!.id);
  const rollout = a.canaryStatus?.rollout;
  return (
    <section class={deploymentFailed ? "reason bad" : "reason info"}>
      <header>
        <h2>
          {deploymentFailed ? "Failed to deploy" : a.canaryStatus && !rollout ? "Canary of" : "Deploying"} version{" "}
          {version}
        </h2>
        {mayChange !== false && d && (
          <span class="actions" key={d.id}>
            {a.canaryStatus?.promotable && (
              <Act
                primary
                title="Promote"
                question={`Promote version ${version} of ${a.id}?`}
                sure={rollout ? "Start the next wave" : "Promote the canary"}
                work={() => send("POST", appURL(a.id, "/promote"))}
              >
                {rollout
                  ? `Wave ${rollout.wave + 1} of ${rollout.waves} starts now, or when the update's time window opens.`
                  : "The remaining instances are replaced with the new version."}
              </Act>
            )}
            <Act
              title="Undo"
              question="Undo this deployment?"
              sure="Undo the deployment"
              work={() => send("DELETE", `v2/deployments/${encodeURIComponent(d.id)}`)}
            >
              These services are rolled back: {rollbackTargets(d)}. A service that the deployment created is deleted,
              and its volumes move to the trash.
            </Act>
          </span>
        )}
      </header>
      <Problem failure={failure} />
      <p>{a.canaryStatus?.message ?? progress}</p>
      <Rollout id={a.id} wanted={a.instances} />
      {d && d.steps.length > 2 && <Steps steps={d.steps} current={d.currentStep} />}
    </section>
  );
}

/** rollbackTargets lists a deployment's services, each with the version that a rollback restores. */
function rollbackTargets(d: Deployment): string {
  const describe = (id: string) => (d.rollbackVersions?.[id] ? `${id} to version ${d.rollbackVersions[id]}` : id);
  return [...d.affectedApps, ...d.affectedPods].map(describe).join(", ");
}

const maxActions = 8;

const verbs: Record<string, string> = {
  Start: "Create",
  Stop: "Delete",
  Scale: "Start or stop instances of",
  Restart: "Replace the instances of",
};

/** Steps lists the steps of a deployment or of a plan. The first step has the number 1. */
export function Steps({ steps, current }: { steps: Step[]; current?: number }) {
  return (
    <ol class="steps">
      {steps.map(({ actions }, i) => (
        <li aria-current={i + 1 === current ? "step" : undefined}>
          {actions.slice(0, maxActions).map(({ action, app, pod }, n) => (
            <>
              {n > 0 && "; "}
              {verbs[action.replace(/Application|Pod/, "")] ?? action}{" "}
              {current ? <ServiceLink id={(app ?? pod)!} /> : (app ?? pod)}
            </>
          ))}
          {actions.length > maxActions && ` and ${actions.length - maxActions} more`}
          {current && i < current && <span class="dim"> · {i + 1 < current ? "done" : "in progress"}</span>}
        </li>
      ))}
    </ol>
  );
}
