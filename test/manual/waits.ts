// Generates docs/reference/waits.md from the table of the reasons to wait.
import { WAIT_REASONS } from '../../services/wait/reasons.ts'
import { cell, table } from './table.ts'

export function waitsPage(): string {
  const rows = Object.values(WAIT_REASONS)
    .toSorted((a, b) => (a.code < b.code ? -1 : 1))
    .map(({ code, meaning, subject, limit = 'none', override }) => {
      const service = /^(git|stack)-/.test(code) ? 'STACK' : 'SERVICE'
      const wayOut = override({ service, subject, count: 'N' })
      return [`\`${code}\``, meaning, subject.toLowerCase(), limit, withCode(wayOut)].map(cell)
    })
  return `# Waits
When Skein holds up a change, the wait has a reason, a subject, a limit and a way out. \`skein why SERVICE\` prints
the current waits, and \`skein why --format json\` lists them [for scripts](json-output.md#why). A command that times
out prints them in its error, and \`skein status\` reports a wait that is not part of every change once it lasts.

A wait without a limit ends only when its cause does, or when you take the way out. The change continues in the
background even after the command has exited.

${table(['reason', 'meaning', 'subject', 'limit', 'way out'], rows)}
`
}

function withCode(text: string): string {
  return text.replaceAll(/skein [^;]+/g, '`$&`')
}
