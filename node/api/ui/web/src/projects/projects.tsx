// The list of Compose projects.
import { usePoll } from "../api";
import { secondsOf } from "../format";
import { SearchBox, Table, type Column } from "../list";
import { Ago, Pending, Problem, ProjectLink } from "../parts";
import { useRoute } from "../route";
import { describeCause, StateOf } from "./common";
import type { ProjectRow } from "./types";

const reasonOf = (p: ProjectRow) => p.problem ?? (p.latest?.failure && describeCause(p.latest.failure));

const columns: Column<ProjectRow>[] = [
  { title: "Project", cell: p => <ProjectLink name={p.name} /> },
  { title: "State", cell: p => (p.latest ? <StateOf release={p.latest} /> : <span class="dim">no history yet</span>) },
  { title: "Latest release", figures: true, cell: p => p.latest?.number },
  { title: "Current release", figures: true, has: p => p.current !== p.latest?.number, cell: p => p.current },
  { title: "Changed", figures: true, cell: p => <Ago at={p.latest && secondsOf(p.latest.time)} /> },
  { title: "Author", minor: true, has: p => p.latest?.author, cell: p => p.latest?.author },
  { title: "Message", minor: true, has: p => p.latest?.message, cell: p => <span class="why">{p.latest?.message}</span> },
  { title: "Reason", has: reasonOf, cell: p => <span class="why">{reasonOf(p)}</span> },
];

export function Projects() {
  const { value, failure } = usePoll<{ projects: ProjectRow[] }>("muster/v1/projects", 3000);
  const search = useRoute().query.get("search")?.toLowerCase() ?? "";
  if (!value) return <Pending failure={failure} />;
  const rows = value.projects.filter(p => p.name.includes(search));
  return (
    <>
      <h1>Projects</h1>
      <div class="list">
        {value.projects.length > 0 && (
          <div class="tools">
            <SearchBox caption="Projects" placeholder="Filter" />
          </div>
        )}
        <Problem failure={failure} />
        {rows.length > 0 ? (
          <Table caption="Projects" columns={columns} rows={rows} keyOf={p => p.name} />
        ) : value.projects.length > 0 ? (
          <div class="none">No project matches the filter.</div>
        ) : (
          <div class="none">
            <h2>No projects yet</h2>
            <p>
              A project is the services and jobs of a Compose file. <code>muster compose up</code> deploys one.
            </p>
          </div>
        )}
      </div>
    </>
  );
}
