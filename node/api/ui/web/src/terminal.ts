// A terminal in a task's container. It uses the agent's API, proxied by this node.
import { FitAddon } from "@xterm/addon-fit";
import { Terminal } from "@xterm/xterm";
import type { ContainerID } from "./types";

type Send = (body: BodyInit, headers: Record<string, string>, signal: AbortSignal) => Promise<Response>;

interface ProcessIO {
  data?: { data?: string };
}

// A paste is split, because the node limits the size of a record, and the browser the arguments of a call.
const maxRecordBytes = 16 * 1024;
const maxRecordsPerRequest = 32;

/** open runs a command and shows it in box until it exits or the returned function is called. */
export function open(
  box: HTMLElement,
  parent: ContainerID,
  command: string,
  send: Send,
  ended: (why: string) => void,
): () => void {
  const stop = new AbortController();
  const style = getComputedStyle(box);
  const term = new Terminal({
    fontFamily: style.fontFamily,
    fontSize: 13,
    cursorBlink: true,
    screenReaderMode: true,
    theme: { background: "#16181d", foreground: "#e6e6e3" },
  });
  const fit = new FitAddon();
  term.loadAddon(fit);
  term.open(box);
  fit.fit();
  const size = new ResizeObserver(() => fit.fit());
  size.observe(box);
  const id: ContainerID = { value: crypto.randomUUID?.() ?? `${Date.now()}-${Math.random()}`.replace(".", ""), parent };
  const input = feed(id, send, stop.signal, ended);
  const windowSize = () => ({ rows: term.rows, columns: term.cols });
  term.onData(text => {
    const bytes = new TextEncoder().encode(text);
    for (let at = 0; at < bytes.length; at += maxRecordBytes) {
      const data = btoa(String.fromCharCode(...bytes.subarray(at, at + maxRecordBytes)));
      input.put({ type: "DATA", data: { type: "STDIN", data } });
    }
  });
  term.onResize(() =>
    input.put({ type: "CONTROL", control: { type: "TTY_INFO", tty_info: { window_size: windowSize() } } }),
  );
  const call = {
    type: "LAUNCH_NESTED_CONTAINER_SESSION",
    launch_nested_container_session: {
      container_id: id,
      command: { shell: true, value: command, environment: { variables: [{ name: "TERM", value: "xterm-256color" }] } },
      container: { type: "MESOS", tty_info: { window_size: windowSize() } },
    },
  };
  send(
    JSON.stringify(call),
    { "Content-Type": "application/json", Accept: "application/recordio", "Message-Accept": "application/json" },
    stop.signal,
  )
    .then(async response => {
      term.focus();
      input.begin();
      for await (const record of records(response.body!)) {
        const piece = JSON.parse(record) as ProcessIO;
        if (piece.data?.data) term.write(Uint8Array.from(atob(piece.data.data), c => c.charCodeAt(0)));
      }
      ended("The command has exited.");
    })
    .catch((e: unknown) => {
      if (!stop.signal.aborted) ended(e instanceof Error ? e.message : String(e));
    });
  return () => {
    stop.abort();
    size.disconnect();
    term.dispose();
  };
}

/** feed sends input in order, one request at a time. Input typed during a request is batched into the next. */
function feed(
  id: ContainerID,
  send: Send,
  signal: AbortSignal,
  ended: (why: string) => void,
): { begin: () => void; put: (io: object) => void } {
  const waiting: object[] = [];
  let busy = true; // until the container has started
  const turn = async () => {
    busy = true;
    try {
      while (waiting.length > 0) {
        const inputs = [
          { type: "CONTAINER_ID", container_id: id },
          ...waiting.splice(0, maxRecordsPerRequest).map(io => ({ type: "PROCESS_IO", process_io: io })),
        ];
        const body = inputs
          .map(i => frame(JSON.stringify({ type: "ATTACH_CONTAINER_INPUT", attach_container_input: i })))
          .join("");
        await send(
          body,
          {
            "Content-Type": "application/recordio",
            "Message-Content-Type": "application/json",
            Accept: "application/json",
          },
          signal,
        );
      }
    } catch (e) {
      if (!signal.aborted) ended(e instanceof Error ? e.message : String(e));
    } finally {
      busy = false;
    }
  };
  return {
    begin: () => void turn(),
    put: io => {
      waiting.push(io);
      if (!busy) void turn();
    },
  };
}

const frame = (text: string) => `${new TextEncoder().encode(text).length}\n${text}`;

/** records parses a RecordIO stream, in which each record is preceded by its length in bytes and a newline. */
async function* records(body: ReadableStream<Uint8Array>): AsyncGenerator<string> {
  const reader = body.getReader();
  let left = new Uint8Array();
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return;
    const all = new Uint8Array(left.length + value.length);
    all.set(left);
    all.set(value, left.length);
    left = all;
    for (let end = left.indexOf(10); end >= 0; end = left.indexOf(10)) {
      const length = Number(new TextDecoder().decode(left.subarray(0, end)));
      if (left.length < end + 1 + length) break;
      yield new TextDecoder().decode(left.subarray(end + 1, end + 1 + length));
      left = left.slice(end + 1 + length);
    }
  }
}
