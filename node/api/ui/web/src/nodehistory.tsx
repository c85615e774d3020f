// A node's outages and restarts of the last week.
import { url, usePoll } from "./api";
import { moment, span } from "./format";
import { Problem, Section } from "./parts";

interface NodeEvent {
  kind: string;
  time: string;
  until?: string;
  version?: string;
}

const seconds = (time: string) => Date.parse(time) / 1000;

function describe(e: NodeEvent): string {
  switch (e.kind) {
    case "offline":
      return e.until ? `Offline for ${span(seconds(e.until) - seconds(e.time))}` : "Offline since then";
    case "restarted":
      return "Daemon restarted";
    case "rebooted":
      return "Machine rebooted";
    case "upgraded":
      return `Version changed to ${e.version}`;
  }
  return e.kind;
}

export function NodeHistory({ peer }: { peer: string }) {
  const { value, failure } = usePoll<{ events: NodeEvent[] }>(url("muster/v1/node-history", { peer }), 10000);
  return (
    <Section title="Last 7 days">
      <Problem failure={failure} />
      {value?.events.length === 0 && <p class="none">No outage or restart was recorded.</p>}
      {value && value.events.length > 0 && (
        <div class="scroll">
          <table class="rows">
            <caption>Last 7 days</caption>
            <thead>
              <tr>
                <th scope="col">Event</th>
                <th scope="col">Time</th>
              </tr>
            </thead>
            <tbody>
              {value.events.map(e => (
                <tr key={e.kind + e.time}>
                  <td class="main">{describe(e)}</td>
                  <td data-title="Time">{moment(seconds(e.time))}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Section>
  );
}
