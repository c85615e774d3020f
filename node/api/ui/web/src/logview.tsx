// The output of one or more tasks, with both streams merged by time.
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { failureOf, repeat, type Failure } from "./api";
import { escapes, Reader, type Source } from "./logreader";
import { download, OutputBox } from "./output";
import { Choice, Problem } from "./parts";

const maxShownLines = 5000;
const pollsPerSecond = 12; // for all streams together
const typingDelay = 300; // milliseconds before a filter is sent to the nodes

/** useReaders follows the streams of the sources. Each is read separately, so a slow node delays no other. */
function useReaders(sources: Source[], streams: string[], since: string, search: string): Reader[] {
  const known = useMemo(() => new Map<string, Reader>(), [since, search]);
  const current = useRef<Reader[]>([]);
  const [, render] = useState({});

  const earlier = new Map(known);
  known.clear();
  for (const source of sources) {
    for (const stream of streams) {
      const key = `${source.sandbox}/${stream}`;
      const reader = earlier.get(key) ?? new Reader(source, stream, since, search);
      reader.source = source;
      known.set(key, reader);
    }
  }
  current.current = [...known.values()];

  useEffect(() => {
    let second = 0;
    return repeat(async signal => {
      const interval = Math.ceil(current.current.filter(r => r.source.live).length / pollsPerSecond) || 1;
      second++;
      current.current.forEach((reader, n) => {
        if (reader.begun && (second + n) % interval !== 0) return;
        void reader.update(signal).then(changed => changed && render({}));
      });
    }, 1000);
  }, [known]);
  return current.current;
}

/** Gaps has one line for each reason why output is missing, with the tasks to which it applies. */
function Gaps({ readers }: { readers: Reader[] }) {
  const reasons = [...new Set(readers.flatMap(r => r.gaps()))];
  const tasksOf = (reason: string) => [...new Set(readers.filter(r => r.gaps().includes(reason)).map(r => r.source.label))];
  return (
    <>
      {reasons.map(reason => (
        <p key={reason} class="dim above">
          {reason}: {tasksOf(reason).join(", ")}
        </p>
      ))}
    </>
  );
}

function explainEmpty(readers: Reader[], since: string, search: string): string {
  if (readers.some(r => !r.begun)) return "…";
  if (search) return "No lines match the filter.";
  if (readers.some(r => r.gaps().length > 0)) return "No output is available.";
  if (since) return "No output in this period.";
  return readers.some(r => r.source.live) ? "No output yet." : "No output.";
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
  const readers = useReaders(sources, streams, since, search);
  const lines = readers.flatMap(r => r.lines()).sort((a, b) => a.time - b.time);
  const only = sources.length === 1 ? sources[0] : undefined;
  const width = Math.max(...sources.map(s => s.label.length)) + 2;
  const text = lines
    .slice(-maxShownLines)
    .map(line => (only ? "" : line.reader.source.label.padEnd(width)) + line.text.replace(escapes, ""))
    .join("\n");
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
      <Problem failure={failure} />
      <Gaps readers={readers} />
      {lines.length > maxShownLines && <p class="dim above">Only the last {maxShownLines} lines of all tasks are shown</p>}
      <OutputBox label="Output" text={text} empty={explainEmpty(readers, since, search)} />
    </section>
  );
}
