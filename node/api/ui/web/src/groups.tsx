// The page that shows how the groups share the cluster.
import { usePoll } from "./api";
import { megabytes, number, plural } from "./format";
import { Meter, Pending, Problem } from "./parts";

type Amounts = Record<string, number>;

type Usage = Record<string, Amounts>; // by group

interface Group {
  id: string;
  weight?: number;
  nested?: boolean;
  quota?: Amounts;
  used: Amounts; // allocated
  share?: {
    used: number;
    fair: number;
    waiting?: { tasks: number; resources: Amounts; forQuota?: number; heldNodes?: string[] };
  };
}

const amount = (name: string, v: number) =>
  name === "cpus" ? plural(v, "CPU") : name === "gpus" ? plural(v, "GPU") : `${megabytes(v)} ${name === "mem" ? "memory" : name}`;

const amounts = (of: Amounts = {}, zeros = false) =>
  Object.entries(of)
    .filter(([, v]) => zeros || v > 0)
    .map(([name, v]) => amount(name, v))
    .join(", ") || "–";

const percent = (share: number) => `${number(100 * share, 0)} %`;

function waiting({ share }: Group): string {
  const w = share?.waiting;
  if (!w) return "–";
  const quota = w.forQuota ? `; ${number(w.forQuota)} of them for the quota` : "";
  const held = w.heldNodes ? `; held for the next: ${w.heldNodes.slice(0, 5).join(", ")}` : "";
  return `${plural(w.tasks, "task")} (${amounts(w.resources)})${quota}${held}`;
}

export function Groups() {
  const { value: groups, failure } = usePoll<Group[]>("muster/v1/groups?shares=true");
  const { value: savings, failure: unmeasured } = usePoll<{ usedByGroup?: Usage }>("muster/v1/savings", 60_000);
  if (!groups) return <Pending failure={failure} />;
  return (
    <>
      <h1>Groups</h1>
      <p class="intro">
        A group's share is the largest fraction of any resource that is allocated to it. Freed resources go to the group
        that is furthest below its fair share. To change a weight, run <code>muster group set GROUP --weight N</code>.
        "Used" is the measured mean of its services and jobs, as in <a href="#/savings">Savings</a>.
      </p>
      <Problem failure={unmeasured} />
      {groups.length ? (
        <Table groups={groups} usage={savings?.usedByGroup ?? {}} />
      ) : (
        <p class="none">No group has settings or tasks.</p>
      )}
    </>
  );
}

function Table({ groups, usage }: { groups: Group[]; usage: Usage }) {
  return (
    <div class="scroll">
      <table class="rows">
        <caption>Groups</caption>
        <thead>
          <tr>
            {["Group", "Weight", "Share", "Fair share", "Allocated", "Used", "Quota", "Waiting"].map(title => (
              <th scope="col">{title}</th>
            ))}
          </tr>
        </thead>
        <tbody>
          {groups.map(g => (
            <tr key={g.id}>
              <td class="main">{g.id}</td>
              <td data-title="Weight">{number(g.weight ?? 1, 3)}</td>
              <td data-title="Share">
                {g.share ? (
                  <span class="taken">
                    <Meter part={g.share.used} whole={1} label={`${percent(g.share.used)} of the cluster`} />
                    <span aria-hidden="true">{percent(g.share.used)}</span>
                  </span>
                ) : g.nested ? (
                  "part of its parent's"
                ) : (
                  "by role"
                )}
              </td>
              <td data-title="Fair share">{g.share ? percent(g.share.fair) : "–"}</td>
              <td data-title="Allocated">{amounts(g.used)}</td>
              <td data-title="Used">{amounts(usage[g.id], true)}</td>
              <td data-title="Quota">{amounts(g.quota, true)}</td>
              <td data-title="Waiting">
                <span class="why">{waiting(g)}</span>
              </td>
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}
