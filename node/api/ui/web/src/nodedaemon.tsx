// The settings and the log of a node's daemon.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { agentURL, url, usePoll } from "./api";
import { Problem, Section } from "./parts";

interface Setting {
  key: string;
  value: string;
  source: string;
  locked?: boolean;
}

/** NodeSettings lists the settings that differ from their defaults. */
export function NodeSettings({ peer }: { peer: string }) {
  const { value, failure } = usePoll<{ settings: Setting[] | null }>(url("muster/v1/settings", { node: peer }), 10000);
  const settings = value?.settings ?? [];
  return (
    <Section title="Settings">
      <Problem failure={failure} />
      {value && settings.length === 0 && <p class="none">All settings have their default values.</p>}
      {settings.length > 0 && (
        <div class="scroll">
          <table class="rows">
            <caption>Settings</caption>
            <thead>
              <tr>
                <th scope="col">Setting</th>
                <th scope="col">Value</th>
                <th scope="col">Source</th>
              </tr>
            </thead>
            <tbody>
              {settings.map(s => (
                <tr key={s.key}>
                  <td class="main">{s.key}</td>
                  <td data-title="Value">
                    <code>{s.value}</code>
                  </td>
                  <td data-title="Source">{s.locked ? `${s.source}, locked` : s.source}</td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      )}
    </Section>
  );
}

/** NodeLog shows the end of the daemon's log. It loads only on request, because the node may have a metered link. */
export function NodeLog({ peer }: { peer: string }) {
  const [shown, show] = useState(false);
  const { value, failure } = usePoll(shown ? agentURL(peer, "muster/v1/diagnosis/log?tail=200") : null, 5000, String);
  const box = useRef<HTMLPreElement>(null);
  const atEnd = useRef(true);
  useLayoutEffect(() => {
    if (atEnd.current) box.current?.scrollTo(0, box.current.scrollHeight);
  }, [value]);
  return (
    <Section title="Daemon log" aside={<button onClick={() => show(!shown)}>{shown ? "Hide log" : "Show log"}</button>}>
      <Problem failure={failure} />
      {shown && (
        <pre
          class="output"
          ref={box}
          tabIndex={0}
          aria-label="Daemon log"
          onScroll={({ currentTarget: b }) => (atEnd.current = b.scrollHeight - b.scrollTop - b.clientHeight < 20)}
        >
          {value}
        </pre>
      )}
    </Section>
  );
}
