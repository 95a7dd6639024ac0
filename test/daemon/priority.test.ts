// Goal: a privileged daemon gives all of its threads a higher priority than the containers on its
// host, unless a nice value was already set.
// Method: a separate process raises its priority and reports the nice value of each thread. In one
// case it starts with a nonzero nice value.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { join } from 'node:path'
import t from 'tap'

const ROOT = join(import.meta.dirname, '../..')
const INHERITED = getPriority()
/** -10 with CAP_SYS_NICE, which even root may lack in a container, and otherwise 0. */
const PERMITTED = Number(execFileSync('nice', ['-n', '-10', 'nice'], { stdio: 'pipe' }).toString())
const RAISED = INHERITED === 0 ? PERMITTED : INHERITED
/** Not every kernel has autogroup scheduling. */
const GROUP = '/proc/self/autogroup'
const GROUPS = existsSync(GROUP)

const PROGRAM = `
import { existsSync, readFileSync, readdirSync } from 'node:fs'
import { raisePriority } from './daemon/process/priority.ts'
const said = raisePriority()
// proc_pid_stat(5): the seventeenth after the name in brackets.
const nice = thread => Number(readFileSync('/proc/self/task/' + thread + '/stat', 'utf8').split(') ')[1].split(' ')[16])
console.log(JSON.stringify({ said, threads: readdirSync('/proc/self/task').map(nice), group: existsSync('${GROUP}') ? readFileSync('${GROUP}', 'utf8') : '' }))
`

interface Told {
  readonly said: number
  readonly threads: readonly number[]
  readonly group: string
}

async function told(before: readonly string[], detached = false): Promise<Told> {
  const node = ['--conditions=development', '--input-type=module', '-e', PROGRAM]
  const [file = '', ...args] = [...before, process.execPath, ...node]
  const child = spawn(file, args, {
    cwd: ROOT,
    detached,
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const chunks: Buffer[] = []
  child.stdout.on('data', (chunk: Buffer) => chunks.push(chunk))
  await once(child, 'close')
  return JSON.parse(Buffer.concat(chunks).toString()) as Told
}

t.test(
  'raises the priority of every thread, and of the session if the process is its leader',
  async t => {
    const { said, threads, group } = await told([], true)
    t.equal(said, RAISED)
    t.ok(threads.length > 1)
    t.same(new Set(threads), new Set([RAISED]))
    t.match(group, GROUPS ? `nice ${RAISED - INHERITED}` : '')
  },
)

t.test('does not change a session that is shared with other processes', async t => {
  const { group } = await told([])
  t.equal(group, GROUPS ? readFileSync(GROUP, 'utf8') : '')
})

t.test('keeps an existing niceness', async t => {
  const { said, threads } = await told(['nice', '-n', '3'])
  const expected = Math.min(INHERITED + 3, 19)
  t.equal(said, expected)
  t.same(new Set(threads), new Set([expected]))
})
