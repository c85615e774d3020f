// Tracks which of the page's data is out of date. Every poll and stream reports here, so no view has to.
import { useEffect, useState } from "preact/hooks";

/** Outdated describes data that is still shown although it cannot be refreshed. */
export interface Outdated {
  since: number; // when the data was last current, in Unix seconds
  reason: string;
}

const outdated = new Map<Freshness, Outdated>();
const listeners = new Set<() => void>();

/** Freshness is the state of one source of data. */
export class Freshness {
  private confirmed = 0;

  /** confirm records that the data is current. */
  confirm() {
    this.confirmed = Date.now() / 1000;
    this.release();
  }

  /** expire records that the data could not be refreshed. It has no effect if there has never been any. */
  expire(reason: string) {
    if (!this.confirmed || outdated.get(this)?.reason === reason) return;
    outdated.set(this, { since: this.confirmed, reason });
    for (const notify of listeners) notify();
  }

  /** release withdraws the report of expire, as when the data is no longer shown. */
  release() {
    if (outdated.delete(this)) for (const notify of listeners) notify();
  }
}

const oldest = (): Outdated | undefined => [...outdated.values()].sort((a, b) => a.since - b.since)[0];

/** useOutdated returns the oldest data of the page that could not be refreshed. */
export function useOutdated(): Outdated | undefined {
  const [value, set] = useState(oldest);
  useEffect(() => {
    const update = () => set(oldest());
    listeners.add(update);
    update();
    return () => void listeners.delete(update);
  }, []);
  return value;
}
