// Buttons that perform an action on the cluster.
import type { ComponentChildren } from "preact";
import { useEffect, useId, useRef, useState } from "preact/hooks";
import { Failure, failureOf, refresh } from "./api";
import { Problem } from "./parts";

interface Props {
  title: string;
  work: (form: FormData) => Promise<unknown>;
  danger?: boolean;
  primary?: boolean;
  disabled?: boolean;
  blocked?: boolean; // the dialog opens, but cannot be confirmed
  wide?: boolean; // the dialog needs room for a diff
  after?: string; // label after success; if set, the action can be performed only once
  question?: string; // title of the confirmation dialog; no dialog if unset
  sure?: string; // label of the confirmation button
  dismiss?: string; // label of the button that closes the dialog
  fields?: ComponentChildren; // form fields in the dialog
  children?: ComponentChildren; // description of the action's effect
}

export function Act(p: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const id = useId();
  const [failure, fail] = useState<Failure>();
  const [open, setOpen] = useState(false);
  const [busy, setBusy] = useState(false);
  const [done, setDone] = useState(false);
  const working = useRef(false); // unlike busy, it takes effect before the next render
  const work = async (form: FormData) => {
    if (working.current) return;
    working.current = true;
    setBusy(true);
    try {
      await p.work(form);
      fail(undefined);
      setDone(!!p.after);
      dialog.current?.close();
      refresh();
    } catch (e) {
      fail(failureOf(e));
    }
    working.current = false;
    setBusy(false);
  };
  const kind = p.danger ? "danger" : p.primary ? "primary" : undefined;
  useEffect(() => {
    if (open) dialog.current?.showModal();
  }, [open]);
  return (
    <>
      <button
        class={kind}
        disabled={busy || done || p.disabled}
        onClick={e => {
          if (e.detail > 1) return; // the second half of a double click
          if (p.question) setOpen(true);
          else void work(new FormData());
        }}
      >
        {done ? p.after : p.title}
      </button>
      {!p.question && <Problem failure={failure} />}
      {open && (
        <dialog
          ref={dialog}
          class={p.wide ? "wide" : undefined}
          aria-labelledby={id}
          onClose={() => (setOpen(false), fail(undefined))}
        >
          <h2 id={id}>{p.question}</h2>
          <div>{p.children}</div>
          <Problem failure={failure} />
          <form
            onSubmit={e => {
              e.preventDefault();
              void work(new FormData(e.currentTarget as HTMLFormElement));
            }}
          >
            {p.fields}
            <button type="button" onClick={() => dialog.current?.close()}>
              {p.dismiss ?? "Cancel"}
            </button>
            <button class={kind ?? "primary"} disabled={busy || p.disabled || p.blocked}>
              {p.sure}
            </button>
          </form>
        </dialog>
      )}
    </>
  );
}
