// The protocol of POST /muster/v1/logs. See "Logs" in the API reference.
import { Failure, request, unresponsive } from "./api";

export interface LogRequest {
  files: { agent: string; path: string; from: number | undefined; done: boolean }[];
  since: string | undefined;
  grep: string | undefined;
  ignoreEscapes: boolean;
  tail: number;
  follow: boolean;
}

/** Frame is one frame of the response. Fields that are 0 or false are omitted. */
export interface Frame {
  type: "start" | "data" | "rotated" | "error" | "end" | "current" | "finished" | "heartbeat";
  file?: number;
  position?: number;
  earlier?: boolean;
  time?: number;
  size?: number;
  status?: number;
  message?: string;
}

const idleTimeout = 7000; // milliseconds; the node sends a heartbeat every 2 s
const newline = 10;

/** readFrames yields each complete frame with its data, up to "finished". It throws if the response stops earlier. */
export async function* readFrames(body: LogRequest, signal: AbortSignal): AsyncGenerator<[Frame, Uint8Array]> {
  const close = new AbortController();
  const watched = async <T>(step: Promise<T>): Promise<T> => {
    const timer = setTimeout(() => close.abort(), idleTimeout);
    try {
      return await step;
    } catch (e) {
      throw e instanceof Failure ? e : new Failure(0, unresponsive);
    } finally {
      clearTimeout(timer);
    }
  };

  try {
    const response = await watched(
      request("muster/v1/logs", {
        method: "POST",
        headers: { "Content-Type": "application/json" },
        body: JSON.stringify(body),
        signal: AbortSignal.any([signal, close.signal]),
      }),
    );
    const reader = response.body!.getReader();
    let unread: Uint8Array = new Uint8Array();
    const receive = async () => {
      const { done, value } = await watched(reader.read());
      if (done) throw new Failure(0, "The stream of output was interrupted.");
      const joined = new Uint8Array(unread.length + value.length);
      joined.set(unread);
      joined.set(value, unread.length);
      unread = joined;
    };
    const take = (length: number) => {
      const taken = unread.subarray(0, length);
      unread = unread.subarray(length);
      return taken;
    };

    const decoder = new TextDecoder();
    for (;;) {
      while (!unread.includes(newline)) await receive();
      const frame = JSON.parse(decoder.decode(take(unread.indexOf(newline) + 1))) as Frame;
      if (frame.type === "finished") return;

      const size = frame.size ?? 0;
      while (unread.length < size) await receive();
      yield [frame, take(size)];
    }
  } finally {
    close.abort();
  }
}
