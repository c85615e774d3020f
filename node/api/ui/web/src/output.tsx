// Live view of a file in a task's sandbox.
import { useEffect, useLayoutEffect, useRef, useState } from "preact/hooks";
import { request, Failure, failureOf, agentURL, repeat } from "./api";
import { bytes } from "./format";
import { escapes, readChunk } from "./logreader";
import { Problem } from "./parts";
import type { ContainerID, Task } from "./types";

const tail = 64 * 1024; // bytes to read initially
const most = 1 << 20; // maximum number of characters to retain

/** sandboxOf returns the agent's path of a task's sandbox, or of its executor's if the task has none. */
export function sandboxOf(t: Task): string {
  const executor = t.executor_id?.value || t.task_id.value;
  const nested = containerOf(t);
  const run = nested?.parent ? `${nested.parent.value}/containers/${nested.value}` : "latest";
  return `/frameworks/${t.framework_id.value}/executors/${executor}/runs/${run}`;
}

export function containerOf(t: Task): ContainerID | undefined {
  return t.statuses?.findLast(s => s.container_status?.container_id)?.container_status?.container_id;
}

/** OutputBox shows text, and stays at its end unless the user has scrolled up. */
export function OutputBox({ label, text, empty }: { label: string; text: string; empty: string }) {
  const box = useRef<HTMLPreElement>(null);
  const atEnd = useRef(true);
  useLayoutEffect(() => {
    if (atEnd.current && box.current) box.current.scrollTop = box.current.scrollHeight;
  }, [text]);
  return (
    <pre
      class="output"
      ref={box}
      tabIndex={0}
      aria-label={label}
      onScroll={e => {
        const b = e.currentTarget;
        atEnd.current = b.scrollHeight - b.scrollTop - b.clientHeight < 20;
      }}
    >
      {text || <span class="dim">{empty}</span>}
    </pre>
  );
}

/** Text follows a file for as long as the task may write to it. */
export function Text({ agent, path, live, label }: { agent: string; path: string; live: boolean; label: string }) {
  const [shown, show] = useState<{ text: string; start: number } | undefined>();
  const [failure, fail] = useState<Failure>();
  useEffect(() => {
    let position = -1;
    let text = "";
    let start = 0;
    let decoder = new TextDecoder();
    show(undefined);
    const stop = repeat(
      async signal => {
        try {
          if (position < 0) {
            position = Math.max(0, (await readChunk(agent, path, { length: 0 }, signal)).end - tail);
          }
          for (let more = true; more;) {
            const piece = await readChunk(agent, path, { position, length: tail }, signal);
            if (text === "" || piece.start !== position) {
              text = "";
              start = piece.start;
              decoder = new TextDecoder();
            }
            position = piece.start + piece.data.length;
            text += decoder.decode(piece.data, { stream: true });
            if (text.length > most) {
              const cut = text.indexOf("\n", text.length - most / 2) + 1;
              start += cut;
              text = text.slice(cut);
            }
            more = piece.data.length > 0 && position < piece.end;
          }
          fail(undefined);
          show(was => (was?.text === text ? was : { text, start }));
        } catch (e) {
          if (!signal.aborted) fail(failureOf(e));
        }
      },
      live ? 1000 : 30_000,
    );
    return stop;
  }, [agent, path, live]);
  if (failure && !shown)
    return failure.status === 404 ? (
      <p class="none">No output found. The task has not started, or its node has deleted the output.</p>
    ) : (
      <Problem failure={failure} />
    );
  return (
    <>
      <Problem failure={failure} />
      {shown && shown.start > 0 && (
        <p class="dim above">
          {bytes(shown.start)} of earlier output is not shown. Use “Download” to get all retained output.
        </p>
      )}
      <OutputBox label={label} text={shown?.text.replace(escapes, "") ?? ""} empty={shown ? "The file is empty." : "…"} />
    </>
  );
}

/** download fetches a file and saves it, because a plain link cannot carry credentials. */
export async function download(agent: string, path: string): Promise<void> {
  const response = await request(agentURL(agent, `files/download?${new URLSearchParams({ path })}`));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = path.split("/").at(-1)!;
  link.click();
  URL.revokeObjectURL(link.href);
}
