// The page of a service.
import { Act } from "../act";
import { send, url, usePoll } from "../api";
import { megabytes, number, secondsOf } from "../format";
import { Ago, Card, Fact, Facts, Pending, Problem, ProjectFact, Section, ServiceLink, State, Tabs } from "../parts";
import { to, useRoute } from "../route";
import { TaskList } from "../tasks";
import { UsageCard } from "../usage";
import { Addresses } from "./addresses";
import { DefinitionTab, EditTab } from "./editor";
import { Contention, UsageHistory } from "./history";
import { Instances, MissingInstances } from "./instances";
import { appURL, service } from "./kinds";
import { Logs, useTasks } from "./logs";
import { Requests } from "./requests";
import { LastFailure, Status } from "./status";
import { Moves } from "./transfers";
import type { App, ServiceView } from "./types";
import { Versions } from "./versions";
import { hasData, hasGroupVolumes, ServiceVolumes } from "./volumes";

export function OneService({ id }: { id: string }) {
  const { value: view, failure } = usePoll<ServiceView>(url("muster/v1/browse/service", { id }));
  const tab = useRoute().query.get("tab") ?? "overview";
  if (failure?.status === 404)
    return (
      <p class="none">
        Service {id} not found. It may have been deleted. <a href="#/services">All services</a>
      </p>
    );
  if (!view) return <Pending failure={failure} />;
  const { app: a, mayChange = true } = view;
  const common = { kind: service, id, mayChange };
  const hasVolumes = !!(a.container?.volumes ?? a.pod?.volumes)?.length;
  return (
    <>
      <div class="title">
        <h1>{a.id}</h1>
        <State of={view.condition} />
        <span class="dim">
          {view.ready} of {a.instances} ready · {view.version && `version ${view.version} · `}changed{" "}
          <Ago at={secondsOf(a.version)} /> ago
        </span>
        {mayChange && tab !== "edit" && <Actions of={a} />}
      </div>
      <Tabs
        path={service.path(id)}
        names={["Overview", "Logs", "Versions", "Definition", ...(hasVolumes ? ["Volumes"] : [])]}
        current={tab === "edit" ? "definition" : tab}
      />
      <Problem failure={failure} />
      {(hasData(a) || hasGroupVolumes(a)) && (tab === "overview" || tab === "volumes") && (
        <Moves service={id} mayChange={mayChange} />
      )}
      {tab === "logs" ? (
        <Logs {...common} />
      ) : tab === "versions" ? (
        <Versions {...common} />
      ) : tab === "definition" || (tab === "edit" && !mayChange) ? (
        <DefinitionTab {...common} />
      ) : tab === "edit" ? (
        <EditTab {...common} />
      ) : tab === "volumes" ? (
        <ServiceVolumes app={a} />
      ) : (
        <Summary view={view} />
      )}
    </>
  );
}

function Summary({ view }: { view: ServiceView }) {
  const { app: a } = view;
  const { tasks } = useTasks(service, a.id);
  const prefix = service.taskPrefix(a.id);
  const reachable = tasks?.filter(t => t.state !== "silent" && t.state !== "unreachable") ?? [];
  return (
    <>
      <Status view={view} />
      <div class="pair">
        <Card title="Configuration">
          <Facts>
            <ProjectFact labels={a.labels} />
            <Fact name="Image">{a.container?.docker?.image}</Fact>
            <Fact name="Digest">
              {a.images?.map(i => (
                <div key={i.name} title={i.digest}>
                  {i.name !== a.container?.docker?.image && `${i.name}: `}
                  {i.digest?.slice(0, 19) ?? "Not pinned, so nodes may run different images"}
                  {i.reason && <p class="dim">Failed to resolve the tag: {i.reason}</p>}
                </div>
              ))}
            </Fact>
            <Fact name="Containers">{a.pod?.containers.map(c => c.name).join(", ")}</Fact>
            <Fact name="Per instance">
              {number(a.cpus)} CPUs, {megabytes(a.mem)}
              {!!a.disk && `, ${megabytes(a.disk)} disk`}
              {!!a.gpus && `, ${a.gpus} GPUs`}
            </Fact>
            <Fact name="Mode">
              {a.mode === "global" && (
                <>
                  One instance on every matching node<p class="dim">{a.globalStatus?.message}</p>
                </>
              )}
            </Fact>
            <Fact name="Autoscaling">
              {a.autoscale && (
                <>
                  {a.autoscale.min} to {a.autoscale.max} instances<p class="dim">{a.autoscaleStatus?.message}</p>
                </>
              )}
            </Fact>
            <Fact name="Constraints">{a.constraints?.map(c => c.join(" ")).join("; ")}</Fact>
            <Fact name="Backups">
              {a.backup && (
                <a href={to(service.path(a.id), { tab: "volumes" })}>
                  {a.backup.schedule} to {a.backup.to}
                </a>
              )}
            </Fact>
            <Fact name="Init steps">{a.initSteps?.map(s => s.name).join(", ")}</Fact>
            <Fact name="Depends on">{!!a.dependencies?.length && a.dependencies.map(d => <ServiceLink id={d} />)}</Fact>
            <Fact name="Secrets and configs">
              {(a.secrets || a.configs) && (
                <a href="#/secrets">
                  {[a.secrets, a.configs].flatMap(m => Object.values(m ?? {}).map(s => s.source)).join(", ")}
                </a>
              )}
            </Fact>
            <Fact name="Command">
              {!!(a.cmd || a.args?.length) && <code class="command">{a.cmd || a.args?.join(" ")}</code>}
            </Fact>
            <Fact name="Last failure">{a.lastTaskFailure && <LastFailure view={view} />}</Fact>
          </Facts>
        </Card>
        <Addresses view={view} />
      </div>
      <Contention id={a.id} />
      {a.expose && <Requests id={a.id} />}
      <Section title="Instances">
        <Instances id={a.id} tasks={tasks} />
        {view.missing && <MissingInstances rows={view.missing} />}
      </Section>
      {reachable.length > 0 && (
        <UsageCard
          title="Usage per instance"
          agents={reachable.map(t => t.agent)}
          tasks={{ service: a.id }}
          allocated={a}
        />
      )}
      <UsageHistory id={a.id} />
      <Section title="Recently ended tasks">
        <TaskList plain limit={5} query={{ prefix, ended: "1" }} none="None." />
      </Section>
    </>
  );
}

function Actions({ of: a }: { of: App }) {
  const force = { force: "true" };
  return (
    <span class="actions">
      <a class="button primary" href={to(service.path(a.id), { tab: "edit" })}>
        Edit
      </a>
      {!a.mode && !a.autoscale && (
        <Act
          title="Scale"
          question={`How many instances of ${a.id}?`}
          sure="Scale the service"
          work={form => send("PUT", appURL(a.id, "", force), { instances: Number(form.get("instances")) })}
          fields={
            <input
              name="instances"
              type="number"
              min="0"
              step="1"
              required
              defaultValue={String(a.instances)}
              aria-label="Instances"
            />
          }
        >
          Scaling to 0 stops all instances, but keeps the definition and the volumes.
        </Act>
      )}
      <Act
        title="Restart"
        question={`Restart ${a.id}?`}
        sure="Restart the service"
        work={() => send("POST", appURL(a.id, "/restart", force))}
      >
        Its instances are replaced according to its upgrade strategy.
      </Act>
      <Act
        title="Delete"
        danger
        question={`Delete ${a.id}?`}
        sure="Delete the service"
        work={() => send("DELETE", appURL(a.id, "", force)).then(() => (location.hash = "#/services"))}
        fields={
          hasData(a) && (
            <label>
              <input type="checkbox" required /> Also move its volumes to the trash
            </label>
          )
        }
      >
        All instances are stopped, and the service and its versions are deleted.
        {hasData(a) && (
          <p>
            <b>Its volumes move to the trash.</b> They are erased after the trash period, or when their disk is needed.
            Until then, <code>muster volume undelete</code> restores them. To keep them, scale the service to 0 instead.
          </p>
        )}
      </Act>
    </span>
  );
}
