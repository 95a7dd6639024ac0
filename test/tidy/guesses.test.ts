// Goal: the code that stops, fails and undoes acts on declarations and on a task's own behaviour.
// It recognises no product, and reads no meaning into a variable, a command or a log.
// Method: follow every reference from that code through the syntax trees of the source.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import t from 'tap'
import { guessPaths } from './guess-paths.ts'

const root = resolve(import.meta.dirname, '../..')
const DECIDERS = [
  'manager/gate',
  'manager/nodes/dispatcher',
  'manager/workloads/orchestrator',
  'manager/workloads/rollout',
]

/** The declarations that the deciders may reach, with the reason. */
const EXCEPTIONS: Readonly<Record<string, readonly string[]>> = {
  'the recogniser of databases keeps a second writer off a node': [
    'services/data/databases.ts#commonDatabaseMount',
  ],
  'only lengthens a drain wait, up to its limit': ['services/task/idle-drain.ts#isDiscoverable'],
  'only chooses the lines that a message quotes': ['services/logs/crash-output.ts#errorIndex'],
  'expands the templates that the user wrote': ['services/template/expand.ts#expandContainer'],
  'compares two commands, to find services that are alike': ['services/group/group.ts#programOf'],
  'compares two revisions, to keep a moving port from other data': [
    'manager/routes/served-data.ts#keyOf',
  ],
  "copies the user's variables and command to a step": [
    'manager/workloads/rollout/steps.ts#stepContainer',
  ],
  'lists directories for temporary files': ['services/data/kept-volumes.ts#SCRATCH'],
}

const roots = DECIDERS.flatMap(directory =>
  readdirSync(join(root, directory), { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('.ts'))
    .map(name => `${directory}/${name}`),
)
const read = (file: string): string | undefined =>
  /^(?:manager|services)\/.*\.ts$/.test(file) ? readFileSync(join(root, file), 'utf8') : undefined

t.test('the orchestrator, rollouts, the gate and the dispatcher reach no guess', async t => {
  const allowed = new Set(Object.values(EXCEPTIONS).flat())
  t.strictSame(
    guessPaths(roots, read, allowed).map(path => path.join(' → ')),
    [],
  )
})

t.test('every exception is needed', async t => {
  const reached = new Set(guessPaths(roots, read).flat())
  t.strictSame(
    Object.values(EXCEPTIONS)
      .flat()
      .filter(each => !reached.has(each)),
    [],
  )
})

t.test('the search follows imports, and ignores code that is not reached', async t => {
  const sources: Record<string, string> = {
    'a.ts':
      "import { byName, byValue, plain } from './b.ts'\nexport const f = () => [byName, byValue, plain]",
    'b.ts': `export const byName = task => /redis/.test(task.image)
      export function byValue({ env }) { return env.includes('ROLE=x') }
      export const plain = task => ({ ...task, args: [] })
      export const unused = task => task.args`,
  }
  t.strictSame(
    guessPaths(['a.ts'], file => sources[file]),
    [
      ['a.ts#f', 'b.ts#byName'],
      ['a.ts#f', 'b.ts#byValue'],
    ],
  )
})
