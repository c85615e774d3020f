// The output of one or more tasks, with both streams merged by time.
import { useEffect, useLayoutEffect, useMemo, useState } from "preact/hooks";
import { failureOf, type Failure } from "./api";
import { number } from "./format";
import { LogStream, type Source } from "./logstream";
import { download, OutputBox, visibleText } from "./output";
import { Choice, Problem } from "./parts";

const typingDelay = 300; // milliseconds before a filter is sent to the nodes
const renderDelay = 100; // milliseconds in which frames are collected for one render

function useVisible(): boolean {
  const [visible, set] = useState(!document.hidden);
  useEffect(() => {
    const update = () => set(!document.hidden);
    document.addEventListener("visibilitychange", update);
    return () => document.removeEventListener("visibilitychange", update);
  }, []);
  return visible;
}

/** useLogStream follows the sources while the page is visible, because all tabs share six connections to a node. */
function useLogStream(sources: Source[], streams: string[], since: string, search: string): LogStream {
  const log = useMemo(() => new LogStream(since, search), [since, search]);
  const visible = useVisible();
  const [, render] = useState({});
  log.select(sources, streams);

  const selection = log.files.map(f => `${f.path} ${f.source.live}`).join();
  // useEffect would let the previous response deliver lines of files that are no longer selected.
  useLayoutEffect(() => {
    if (!visible) return;
    const stop = new AbortController();
    let timer = 0;
    void log.follow(stop.signal, () => {
      timer ||= setTimeout(() => {
        timer = 0;
        render({});
      }, renderDelay);
    });
    return () => stop.abort();
  }, [log, selection, visible]);
  return log;
}

/** Gaps has one line for each reason why output is missing, with the tasks to which it applies. */
function Gaps({ log }: { log: LogStream }) {
  const tasksByReason = new Map<string, Set<string>>();
  for (const { error, omissions, source } of log.files) {
    for (const reason of [error, ...omissions].filter(Boolean)) {
      tasksByReason.set(reason, (tasksByReason.get(reason) ?? new Set<string>()).add(source.label));
    }
  }
  return (
    <>
      {[...tasksByReason].map(([reason, tasks]) => (
        <p key={reason} class="dim above">
          {reason}: {[...tasks].join(", ")}
        </p>
      ))}
    </>
  );
}

function explainEmpty({ files }: LogStream, since: string, search: string): string {
  if (files.some(f => !f.current)) return "…";
  if (files.some(f => f.error)) return search ? "No lines match in the available output." : "No output is available.";
  if (search) return "No lines match the filter.";
  if (since) return "No output in this period.";
  return files.some(f => f.source.live) ? "No output yet." : "No output.";
}

/** Output shows the output of sources, which are sorted oldest first. since is an age such as 24h. */
export function Output({ sources, since = "" }: { sources: Source[]; since?: string }) {
  const [choice, choose] = useState("both");
  const [filter, setFilter] = useState("");
  const [search, setSearch] = useState("");
  const [failure, fail] = useState<Failure>();
  useEffect(() => {
    const timer = setTimeout(() => setSearch(filter), typingDelay);
    return () => clearTimeout(timer);
  }, [filter]);

  const streams = choice === "both" ? ["stdout", "stderr"] : [choice];
  const log = useLogStream(sources, streams, since, search);
  const lines = log.lines();
  const searching = filter !== search || (search !== "" && log.files.some(f => !f.current));
  const only = sources.length === 1 ? sources[0] : undefined;
  const width = Math.max(...sources.map(s => s.label.length)) + 2;
  const text = lines.map(line => (only ? "" : line.file.source.label.padEnd(width)) + visibleText(line.text)).join("\n");
  return (
    <section>
      <header>
        <h2>Output</h2>
        <input
          type="search"
          placeholder="Filter lines"
          aria-label="Filter lines"
          value={filter}
          onInput={e => setFilter(e.currentTarget.value)}
        />
        <Choice label="Output stream" options={["both", "stdout", "stderr"]} value={choice} onChange={choose} />
        {only &&
          streams.map(name => (
            <button onClick={() => download(only.agent, `${only.sandbox}/${name}`).catch(e => fail(failureOf(e)))}>
              Download {name}
            </button>
          ))}
      </header>
      <Problem failure={failure ?? log.failure} />
      <Gaps log={log} />
      {log.truncated && <p class="dim above">Only the last {number(lines.length)} lines are shown</p>}
      {searching && (
        <p class="dim above" role="status">
          The search has not finished yet…
        </p>
      )}
      <OutputBox label="Output" text={text} empty={explainEmpty(log, since, search)} />
    </section>
  );
}
