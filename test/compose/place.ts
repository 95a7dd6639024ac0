// Deploys the paths and volumes of compose projects on three simulated nodes, and prints the tasks
// that stay pending. @see docs/workloads/host-paths.md
import { resolve } from 'node:path'
import { findPath } from '../../cli/find-path.ts'
import { messageOf } from '../../runtime/errors.ts'
import { readArguments } from '../support/script-arguments.ts'
import { pendingTasks } from './placement.ts'
import { skeinStack } from './skein-model.ts'

const USAGE = 'usage: npm run place -- FILE[,OVERRIDE…]…'

const { positionals } = readArguments(USAGE, { allowPositionals: true })
// npm runs scripts in the repository root, so use INIT_CWD to get the user's working directory.
const cwd = process.env['INIT_CWD'] ?? '.'
const counts = { placed: 0, pending: 0, rejected: 0 }
for (const project of positionals) {
  const files = project.split(',').map(file => resolve(cwd, file))
  const stack = await skeinStack({ files, env: process.env }, findPath).catch(messageOf)
  const lines = typeof stack === 'string' ? stack.split('\n') : await pendingTasks(stack)
  const verdict = typeof stack === 'string' ? 'rejected' : lines.length > 0 ? 'pending' : 'placed'
  counts[verdict]++
  if (lines.length > 0)
    process.stdout.write(`${[`${project}: ${verdict}`, ...lines].join('\n  ')}\n`)
}
process.stdout.write(
  `${counts.placed} placed, ${counts.pending} with pending tasks, ${counts.rejected} rejected\n`,
)
process.exitCode = counts.pending === 0 && counts.placed > 0 ? 0 : 1
