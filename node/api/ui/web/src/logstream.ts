// Follows the output of tasks on one stream, and keeps its last lines.
import { failureOf, isTransient, type Failure } from "./api";
import { Freshness } from "./freshness";
import { readFrames, type Frame, type LogRequest } from "./logframes";

/** Source is a task whose output is shown. */
export interface Source {
  id: string;
  agent: string;
  sandbox: string;
  label: string;
  live: boolean;
}

export interface Line {
  text: string;
  time: number; // by when it had been written, in Unix milliseconds
  file: LogFile;
}

const maxLines = 5000;
const maxCharacters = 2 ** 21; // of all lines
const maxLineLength = 2 ** 16; // a longer line is broken where a frame ends
const minTail = 100; // lines per file
const maxTail = 2000;
const retryDelay = 1000; // milliseconds

/** LogFile is the stdout or stderr of a task, with the position from which it is resumed. */
class LogFile {
  position: number | undefined;
  current = false; // its existing output has been received
  ended = false;
  error = "";
  readonly omissions = new Set<string>();
  private unfinished: Line | undefined;
  private decoder = new TextDecoder();

  constructor(
    public source: Source,
    readonly path: string,
  ) {}

  /** decode returns the lines that begin in data, and completes the unfinished line of the previous frame. */
  decode(data: Uint8Array, time: number): Line[] {
    const texts = this.decoder.decode(data, { stream: true }).split("\n");
    const isUnfinished = texts.at(-1) !== "";
    if (!isUnfinished) texts.pop();
    if (texts.length === 0) return [];

    const continued = this.unfinished;
    if (continued) continued.text += texts.shift();
    const lines = texts.slice(-maxLines - 1).map(text => ({ text, time, file: this }));
    const last = lines.at(-1) ?? continued!;
    this.unfinished = isUnfinished && last.text.length < maxLineLength ? last : undefined;
    return lines;
  }
}

/** LogStream reads the lines of a period (an age such as 24h) that contain a text. Both may be empty. */
export class LogStream {
  files: LogFile[] = [];
  failure: Failure | undefined; // why the stream is not open
  truncated = false; // the oldest lines have been discarded
  private received: Line[] = [];
  private readonly freshness = new Freshness();

  constructor(
    private readonly since: string,
    private readonly search: string,
  ) {}

  /** select sets the files to read. Those that were selected before keep their lines and positions. */
  select(sources: Source[], streams: string[]) {
    const known = new Map(this.files.map(f => [f.path, f]));
    this.files = sources.flatMap(source =>
      streams.map(stream => {
        const path = `${source.sandbox}/${stream}`;
        const file = known.get(path) ?? new LogFile(source, path);
        known.delete(path);
        file.source = source;
        return file;
      }),
    );
    if (known.size > 0) this.received = this.received.filter(line => !known.has(line.file.path));
  }

  /** lines returns the last lines of all files, sorted by time. */
  lines(): Line[] {
    const all = this.received.sort((a, b) => a.time - b.time);
    let first = all.length;
    for (let characters = 0; first > 0 && all.length - first < maxLines && characters < maxCharacters; first--) {
      characters += all[first - 1]!.text.length;
    }
    if (first > 0) {
      this.received = all.slice(first);
      this.truncated = true;
    }
    return this.received;
  }

  /** follow reads the selected files until they end or signal aborts. It resumes an interrupted response. */
  async follow(signal: AbortSignal, changed: () => void) {
    const release = () => this.freshness.release();
    signal.addEventListener("abort", release);
    while (!signal.aborted) {
      try {
        await this.readResponse(signal, changed);
        break;
      } catch (e) {
        if (signal.aborted) return;
        this.failure = failureOf(e);
        changed();
        if (!isTransient(this.failure)) break;
        this.freshness.expire(this.failure.message);
      }
      await new Promise(resolve => setTimeout(resolve, retryDelay));
    }
    if (!signal.aborted) release();
  }

  private async readResponse(signal: AbortSignal, changed: () => void) {
    const files = this.files.filter(f => !f.ended);
    if (files.length === 0) return;

    const request: LogRequest = {
      files: files.map(f => ({ agent: f.source.agent, path: f.path, from: f.position, done: !f.source.live })),
      since: this.since || undefined,
      grep: this.search ? "(?i)" + this.search.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&") : undefined,
      ignoreEscapes: true,
      tail: Math.max(minTail, Math.min(maxTail, Math.floor(maxLines / this.files.length))),
      follow: true,
    };
    for await (const [frame, data] of readFrames(request, signal)) {
      if (signal.aborted) return; // the next request may already have the positions
      this.freshness.confirm();
      if (frame.type === "heartbeat" && !this.failure) continue;

      this.failure = undefined;
      if (frame.type === "current") for (const file of files) file.current = true;
      else this.apply(frame, data, files[frame.file ?? 0]!, request.tail);
      changed();
    }
  }

  private apply(frame: Frame, data: Uint8Array, file: LogFile, tail: number) {
    switch (frame.type) {
      case "start":
        file.position = frame.position ?? 0;
        file.error = "";
        if (frame.earlier) {
          const which = this.search ? "matches of each stream are shown" : "lines of each stream are shown, but the filter searches all";
          file.omissions.add(`Only the last ${tail} ${which}`);
        }
        break;
      case "data":
        file.position = frame.position ?? 0;
        this.received.push(...file.decode(data, frame.time ?? 0));
        if (this.received.length > 2 * maxLines) this.lines();
        break;
      case "rotated":
        file.omissions.add("Earlier output has been rotated away");
        break;
      case "error":
        file.error =
          frame.status === 404 ? "The task never started, or its node has deleted the sandbox" : (frame.message ?? "");
        break;
      case "end":
        file.ended = true;
        file.current = true;
        break;
    }
  }
}
