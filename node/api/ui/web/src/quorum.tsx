// Quorum view: which nodes are voters, and why.
import { usePoll } from "./api";
import { plural } from "./format";
import { Ago, Clock, Fact, Facts, Loading, Problem, Section, State, stateLabel } from "./parts";
import { to } from "./route";

interface Member {
  peer: string;
  name?: string;
  last_contact?: string;
  lag: number;
  alive: boolean;
  zone?: string;
  started?: string;
  why?: string;
}

interface QuorumStatus {
  node: string;
  role: string;
  term: number;
  leader?: string;
  voters: Member[];
  standbys: Member[];
  last_index: number;
  committed: number;
  applied: number;
  fault?: string;
  lost?: boolean;
  events: { time: string; term: number; what: string; node?: string; reason?: string; error?: string }[];
}

interface Nodes {
  leader?: string;
  nodes: { peer: string; name: string }[];
}

export function Quorum() {
  const { value: nodes } = usePoll<Nodes>("muster/v1/nodes", 5000);
  const leader = nodes?.leader;
  const { value: q, failure } = usePoll<QuorumStatus>(
    nodes ? `muster/v1/quorum${leader ? `?node=${leader}` : ""}` : null,
  );
  if (!q) return failure ? <Problem failure={failure} /> : <Loading />;
  const name = (peer?: string) => nodes?.nodes.find(n => n.peer === peer)?.name ?? peer ?? "";
  const answering = q.voters.filter(v => v.alive).length;
  return (
    <>
      <h1>Quorum</h1>
      <p class={leader ? "intro" : "reason bad"}>
        {leader
          ? `${name(leader)} is the leader in term ${q.term}. ${answering} of ${plural(q.voters.length, "voter")} responding (${Math.floor(q.voters.length / 2) + 1} required).`
          : `No leader: ${answering} of ${plural(q.voters.length, "voter")} responding (${Math.floor(q.voters.length / 2) + 1} required). Running tasks continue, but no new tasks start.`}
      </p>
      <Problem failure={failure} />
      {q.fault && <p class="reason bad">{q.fault}</p>}
      <Section title="Members">
        <div class="scroll">
          <table class="rows">
            <caption>Members of the quorum</caption>
            <thead>
              <tr>
                {["Node", "Role", "State", "Zone", "Lag", "Uptime", "Selection reason"].map(t => (
                  <th scope="col">{t}</th>
                ))}
              </tr>
            </thead>
            <tbody>
              {[
                ...q.voters.map(m => ({ ...m, is: m.peer === leader ? "leader" : "voter" })),
                ...q.standbys.map(m => ({ ...m, is: "standby" })),
              ].map(m => (
                <tr key={m.peer}>
                  <td class="main">
                    <a href={to(["node", m.peer])}>{m.name || m.peer}</a>
                  </td>
                  <td class={m.is === "leader" ? "leader" : ""}>{m.is}</td>
                  <td class="side">
                    <State of={m.alive ? "up" : "silent"} />
                  </td>
                  <td data-title="Zone">{m.zone?.replace(/^\//, "")}</td>
                  <td data-title="Lag">{m.lag > 0 && plural(m.lag, "entry", "entries")}</td>
                  <td data-title="Uptime">{m.started && <Ago at={Date.parse(m.started) / 1000} />}</td>
                  <td class="why">{m.why}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </Section>
      <Facts>
        <Fact name="Term">{q.term}</Fact>
        <Fact name="Log">
          {q.committed} of {q.last_index} entries committed
        </Fact>
      </Facts>
      {q.events.length > 0 && (
        <Section title="Changes">
          <div class="scroll">
            <table class="rows">
              <caption>Quorum changes</caption>
              <tbody>
                {q.events.toReversed().map((e, i) => (
                  <tr key={i}>
                    <td>
                      <Clock at={Date.parse(e.time) / 1000} />
                    </td>
                    <td>
                      {stateLabel(e.what)} {name(e.node)}
                    </td>
                    <td>
                      <span class="why">
                        {e.reason}
                        {e.error && <b class="bad"> {e.error}</b>}
                      </span>
                    </td>
                  </tr>
                ))}
              </tbody>
            </table>
          </div>
        </Section>
      )}
    </>
  );
}
