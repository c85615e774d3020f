// Reads the output files of tasks as lines with approximate times.
import { agentURL, failureOf, request } from "./api";
import { bytes } from "./format";

/** Source is a task whose output is shown. */
export interface Source {
  id: string;
  agent: string;
  sandbox: string;
  label: string;
  live: boolean;
  offline?: boolean;
}

export interface Line {
  text: string;
  time: number; // by when it had been written, in Unix milliseconds; 0 for the result of a search
  reader: Reader;
}

const chunkSize = 64 * 1024;
const maxLines = 2000; // per file

// Matches terminal escape sequences for colours and cursor movement.
// eslint-disable-next-line no-control-regex
export const escapes = /\x1b(?:\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(?:\x07|\x1b\\)|[@-_])/g;

/** readChunk makes one request for output. start is the position of the data, and end that of the file's end. */
export async function readChunk(agent: string, path: string, query: Record<string, string | number>, signal: AbortSignal) {
  const params = new URLSearchParams(Object.entries({ path, ...query }).map(([name, value]) => [name, String(value)]));
  const response = await request(agentURL(agent, `muster/v1/output?${params}`), { signal });
  const samples = [...(response.headers.get("Muster-Times") ?? "").matchAll(/(\d+):(\d+)/g)];
  return {
    data: new Uint8Array(await response.arrayBuffer()),
    start: Number(response.headers.get("Muster-Position")),
    end: Number(response.headers.get("Muster-End")),
    times: samples.map(s => ({ position: Number(s[1]), time: Number(s[2]) })),
  };
}

/** Reader follows one stream of a task. It starts near the end, unless it searches. since is an age such as 24h. */
export class Reader {
  begun = false; // the first update has returned
  private position = -1;
  private complete: Line[] = [];
  private partial: Line = { text: "", time: 0, reader: this };
  private decoder = new TextDecoder();
  private busy = false;
  private finished = false;
  private failure = "";
  private omitted = "";
  private rotated = false;

  constructor(
    public source: Source,
    readonly stream: string,
    private since: string,
    private search: string,
  ) {}

  lines(): Line[] {
    return this.partial.text && this.matches(this.partial.text) ? [...this.complete, this.partial] : this.complete;
  }

  /** gaps says which output is missing. */
  gaps(): string[] {
    return [this.failure, this.omitted, this.rotated ? "Earlier output has been rotated away" : ""].filter(Boolean);
  }

  /** update reads the new output, and reports whether anything has changed. */
  async update(signal: AbortSignal): Promise<boolean> {
    if (this.busy || this.finished) return false;
    const state = () => [this.begun, this.position, this.failure].join();
    const before = state();
    const { live, offline } = this.source;

    this.busy = true;
    try {
      if (!offline) await this.readNew(signal);
      this.failure = offline ? "The node is offline" : "";
      this.finished = !live && !offline;
    } catch (e) {
      const { status, message } = failureOf(e);
      this.finished = status === 404 && !live; // a task that is starting has no files yet
      this.failure = status === 404 ? "" : message;
      if (this.finished) this.failure = "The task never started, or its node has deleted the sandbox";
    }
    this.busy = false;
    this.begun = true;
    return state() !== before;
  }

  private read(query: Record<string, string | number>, signal: AbortSignal) {
    return readChunk(this.source.agent, `${this.source.sandbox}/${this.stream}`, query, signal);
  }

  private async open(signal: AbortSignal) {
    const oldest = await this.read({ position: 0, length: 0 }, signal);
    const first = this.since ? await this.read({ position: `since:${this.since}`, length: 0 }, signal) : oldest;
    this.rotated = oldest.start > 0 && first.start <= oldest.start;
    this.position = this.search ? first.start : Math.max(first.start, first.end - chunkSize);
    if (this.position > first.start) {
      this.omitted = `Only the last ${bytes(chunkSize)} are shown, but the filter searches all output`;
    }
  }

  private async readNew(signal: AbortSignal) {
    if (this.position < 0) await this.open(signal);

    // A node cannot combine a search with times.
    const pattern = "(?i)" + this.search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    const mode: Record<string, string> = this.search ? { grep: pattern } : { times: "true" };
    for (let limit = Infinity; this.position < limit; ) {
      const { data, start, end, times } = await this.read({ position: this.position, length: chunkSize, ...mode }, signal);
      limit = data.length === 0 && start <= this.position ? 0 : Math.min(limit, end);
      this.rotated ||= !this.search && start > this.position;
      this.position = start + data.length;

      for (let at = 0; at < data.length; ) {
        const sample = times.find(t => t.position > start + at);
        const next = sample ? sample.position - start : data.length;
        this.append(this.decoder.decode(data.subarray(at, next), { stream: true }), sample?.time ?? 0);
        at = next;
      }
    }
  }

  private append(more: string, time: number) {
    const texts = (this.partial.text + more).split("\n");
    if (texts.at(-1)!.length > chunkSize) texts.push(""); // break an endless line
    this.partial = { text: texts.pop()!, time, reader: this };
    for (const text of texts) {
      if (this.matches(text)) this.complete.push({ text, time, reader: this });
    }
    if (this.complete.length > maxLines) {
      this.complete = this.complete.slice(-maxLines);
      this.omitted = `Only the last ${maxLines} lines are shown`;
    }
  }

  private matches(text: string) {
    return text.toLowerCase().includes(this.search.toLowerCase());
  }
}
