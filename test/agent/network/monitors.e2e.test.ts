// Goal: periodic checks start no program while the kernel is unchanged, and the first check after
// a fault notices it, even if the monitors have failed.
// Method: change a separate network namespace with the real tools, and check without any delay.
import t from 'tap'
import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { identify } from '../../lab/processes.ts'
import { waitFor } from '../../lab/wait.ts'

const WORKER = fileURLToPath(new URL('./monitors-worker.ts', import.meta.url))

t.test('notices every fault, and leaves no monitor behind', async t => {
  const node = [process.execPath, '--conditions=development']
  const { stdout, stderr } = spawnSync('unshare', ['-n', ...node, WORKER], { encoding: 'utf8' })
  t.equal(stderr, '')
  const { missed, pids } = JSON.parse(stdout) as { missed: string[]; pids: number[] }
  t.strictSame(missed, [])
  t.equal(pids.length, 3)
  t.ok(await waitFor(() => pids.every(pid => identify(pid) === undefined), 10_000))
})
