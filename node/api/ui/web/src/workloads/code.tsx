// Definitions as text: with line numbers, in an editor, and as a diff.
import type { ComponentChildren, Ref } from "preact";
import { useMemo } from "preact/hooks";

/** highlight marks the key of a line of YAML or JSON, or a comment. */
function highlight(line: string): ComponentChildren {
  if (/^\s*#/.test(line)) return <span class="dim">{line}</span>;
  const key = /^([\s-]*)("[^"]*"|[\w./-]+)(:(?: .*)?)$/.exec(line);
  return key ? [key[1], <span class="field">{key[2]}</span>, key[3]] : line;
}

const Lines = ({ lines, marked = [] }: { lines: string[]; marked?: number[] }) => (
  <>
    {lines.map((line, i) => (
      <div class={marked.includes(i + 1) ? "invalid" : undefined} data-line={i + 1}>
        {highlight(line)}
      </div>
    ))}
  </>
);

const linesOf = (text: string) => (text ? text.replace(/\n$/, "").split("\n") : []);

export const Code = ({ text }: { text: string }) => (
  <div class="code">
    <Lines lines={linesOf(text)} />
  </div>
);

/** CodeInput is a transparent text area on top of the highlighted text. Tab moves the focus, as in any other field. */
export function CodeInput(p: {
  text: string;
  invalid: number[];
  onInput: (text: string) => void;
  input: Ref<HTMLTextAreaElement>;
}) {
  const indent = (e: KeyboardEvent) => {
    if (e.key !== "Enter" || e.isComposing || e.ctrlKey || e.metaKey) return;
    const area = e.currentTarget as HTMLTextAreaElement;
    const line = area.value.slice(0, area.selectionStart).split("\n").at(-1)!;
    // Unlike assigning the value, execCommand keeps the undo history.
    if (document.execCommand("insertText", false, "\n" + " ".repeat(/^[ ]*(- )?/.exec(line)![0].length)))
      e.preventDefault();
  };
  return (
    <div class="editor">
      <div class="code" aria-hidden="true">
        <Lines lines={p.text.split("\n")} marked={p.invalid} />
      </div>
      <textarea
        ref={p.input}
        aria-label="Definition"
        aria-invalid={p.invalid.length > 0}
        value={p.text}
        spellcheck={false}
        autocapitalize="off"
        autocomplete="off"
        onKeyDown={indent}
        onInput={e => p.onInput(e.currentTarget.value)}
      />
    </div>
  );
}

interface DiffLine {
  sign: " " | "-" | "+";
  text: string;
}

const maxCells = 4e6; // limits the memory of a diff; beyond it, the differing part is shown as replaced

/** diffLines compares two texts by the longest common subsequence of their lines. */
function diffLines(before: string[], after: string[]): DiffLine[] {
  let head = 0;
  let tail = 0;
  const shorter = Math.min(before.length, after.length);
  while (head < shorter && before[head] === after[head]) head++;
  while (head + tail < shorter && before.at(-1 - tail) === after.at(-1 - tail)) tail++;
  const [a, b] = [before.slice(head, before.length - tail), after.slice(head, after.length - tail)];
  const exact = a.length * b.length <= maxCells;
  const width = b.length + 1;
  const common = new Uint16Array(exact ? (a.length + 1) * width : 0); // of a[i:] and b[j:]
  const length = (i: number, j: number) => common[i * width + j] ?? 0;
  for (let i = a.length - 1; exact && i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      common[i * width + j] = a[i] === b[j] ? length(i + 1, j + 1) + 1 : Math.max(length(i + 1, j), length(i, j + 1));
    }
  }
  const same = (text: string): DiffLine => ({ sign: " ", text });
  const out = before.slice(0, head).map(same);
  for (let i = 0, j = 0; i < a.length || j < b.length;) {
    if (a[i] === b[j]) (out.push(same(a[i++]!)), j++);
    else if (i < a.length && (j === b.length || length(i + 1, j) >= length(i, j + 1)))
      out.push({ sign: "-", text: a[i++]! });
    else out.push({ sign: "+", text: b[j++]! });
  }
  return out.concat(before.slice(before.length - tail).map(same));
}

/** Diff shows the changed lines, each with context unchanged lines around it. */
export function Diff({ before, after, context = 3 }: { before: string; after: string; context?: number }) {
  const lines = useMemo(() => diffLines(linesOf(before), linesOf(after)), [before, after]);
  if (before === after) return <p class="none">The definitions are the same.</p>;
  const near = lines.map((_, i) => lines.slice(Math.max(0, i - context), i + context + 1).some(l => l.sign !== " "));
  return (
    <div class="code diff">
      {lines.map(({ sign, text }, i) => {
        if (!near[i]) return context > 0 && near[i - 1] !== false && <div class="dim">…</div>;
        const Tag = sign === "+" ? "ins" : sign === "-" ? "del" : "div";
        return <Tag data-line={sign}>{highlight(text)}</Tag>;
      })}
    </div>
  );
}
