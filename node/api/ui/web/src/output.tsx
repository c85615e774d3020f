// Helpers for showing the output and the files of a task.
import { useLayoutEffect, useRef } from "preact/hooks";
import { request, agentURL } from "./api";
import type { ContainerID, Task } from "./types";

// Matches terminal escape sequences for colours and cursor movement.
const escapes = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-_])/g;

/** visibleText removes the escape sequences from a text. */
export const visibleText = (text: string) => text.replace(escapes, "");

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

/** download fetches a file and saves it, because a plain link cannot carry credentials. */
export async function download(agent: string, path: string): Promise<void> {
  const response = await request(agentURL(agent, `files/download?${new URLSearchParams({ path })}`));
  const link = document.createElement("a");
  link.href = URL.createObjectURL(await response.blob());
  link.download = path.split("/").at(-1)!;
  link.click();
  URL.revokeObjectURL(link.href);
}
