// Goal: every command follows the conventions in docs/contributing/add-a-command.md.
// Method: walk the command tree, and check each command's flags, its imports and its errors.
import { readFileSync, readdirSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { type Command, Help, type Option } from 'commander'
import t from 'tap'
import { builtCommands } from '../support/built-commands.ts'
import { aNode, aService } from './builders.ts'
import { realControl } from './real-control.ts'

const commands = (await builtCommands()).filter(({ path }) => path !== 'daemon')
const shown = (command: Command): readonly Option[] => new Help().visibleOptions(command)
const has = (command: Command, flag: string): boolean => shown(command).some(o => o.long === flag)
const pathsWhere = (test: (command: Command) => boolean): readonly string[] =>
  commands.filter(({ command }) => test(command)).map(({ path }) => path)

t.test('a preview is --dry-run', async t => {
  const names = /^--(plan|check|preview|simulate|what-if|noop|no-act|dryrun|dry)$/
  const isPreview = ({ long = '', description }: Option): boolean =>
    names.test(long) || /^(show|print|report).*\bwould\b|^preview|planned changes/.test(description)
  const deviates = (option: Option): boolean => isPreview(option) && option.long !== '--dry-run'
  t.same(
    pathsWhere(command => shown(command).some(deviates)),
    [],
  )
  t.ok(pathsWhere(command => shown(command).some(isPreview)).includes('node drain'))
})

t.test('an operation is cancelled by --cancel on the command that starts it', async t => {
  const deviates = ({ long = '', description }: Option): boolean =>
    long !== '--cancel' && (long === '--abort' || /^(cancel|abort)\b/.test(description))
  t.same(
    pathsWhere(command => shown(command).some(deviates)),
    [],
  )
  t.same(
    pathsWhere(command => /^(cancel|abort)/.test(command.name())),
    [],
  )
  for (const { path, command } of commands) {
    const cancel = shown(command).find(({ long }) => long === '--cancel')
    if (cancel) t.match(cancel.description, command.name(), path)
  }
})

/** Returns the files of cli/ whose code `file` loads. */
function importsOf(file: string, found = new Set<string>()): ReadonlySet<string> {
  if (found.has(file) || !file.startsWith(resolve('cli'))) return found
  found.add(file)
  const source = readFileSync(file, 'utf8')
  for (const [, path = ''] of source.matchAll(/^import (?!type )[^']*'(\.[^']+)'/gm))
    importsOf(resolve(dirname(file), path), found)
  return found
}

t.test('a command that waits has --timeout and --detach', async t => {
  const files = readdirSync('cli/commands', { recursive: true, encoding: 'utf8' })
    .filter(file => file.endsWith('.ts'))
    .map(file => resolve(join('cli/commands', file)))
    .filter(file => readFileSync(file, 'utf8').includes('export function command('))
  const waiting = files
    .filter(file => importsOf(file).has(resolve('cli/wait/poll.ts')))
    // `why` only borrows the description of a failed task.
    .filter(file => !file.endsWith('cluster/why.ts'))
  t.ok(waiting.includes(resolve('cli/commands/job/run.ts')))
  // Shared modules are named after their group or their command, but not always after both.
  for (const file of waiting) {
    const [group = '', name = ''] = file.replace(/\.ts$/, '').split('/').slice(-2)
    const source = readFileSync(file, 'utf8')
    const built = commands.find(({ path }) => path === `${group} ${name}` || path === name)
    const isBounded = built
      ? has(built.command, '--timeout')
      : /add(?:Rollout)?WaitOptions\(/.test(source)
    t.ok(isBounded, `${group}/${name}`)
  }
  t.same(
    pathsWhere(command => has(command, '--detach') && !has(command, '--timeout')),
    ['exec'],
    'exec has the flags of docker exec',
  )
  t.same(
    pathsWhere(command => has(command, '--timeout') && !has(command, '--detach')),
    ['network update', 'upgrade'],
    'in these commands the CLI starts each step, so they cannot detach',
  )
})

t.test('an unknown --format is a usage error that lists the valid values', async t => {
  for (const { path, command } of commands) {
    const option = command.options.find(({ long }) => long === '--format')
    if (!option) continue
    t.throws(() => option.parseArg?.('yaml', undefined), /json/, path)
    t.equal(option.parseArg?.('json', undefined), 'json', path)
  }
  const { skein } = await realControl(t)
  for (const line of ['node ls', 'node inspect m1', 'audit', 'network trace a b'])
    t.match(await skein(...line.split(' '), '--format', 'yaml'), { code: 125, stderr: /json/ })
  for (const format of ['table', 'json', '{{.ID}}', 'table {{.ID}}'])
    t.match(await skein('node', 'ls', '--format', format), { code: 0, stdout: /m1/ })
})

/** The arguments of the commands that need more than a service name. NAME is the service. */
const ARGUMENTS: Readonly<Record<string, string>> = {
  'service scale': 'NAME=2',
  'service update': '--force NAME',
  'service pin': 'NAME 1',
  'network trace': 'NAME shop_db',
  'network resolve': 'db --from NAME',
}
/** These need the Docker API or a log stream, which the fixture does not serve. */
const UNSERVED = ['exec', 'port-forward', 'logs', 'service logs']

t.test('every command that accepts a service suggests its name, and does nothing', async t => {
  const { skein, store } = await realControl(t)
  await store.update(tx => {
    tx.create('node', aNode('n1'))
    for (const name of ['shop_db', 'shop_web'])
      tx.create('service', aService({ id: `id-${name}`, name }))
  })
  const services = () => store.view(tx => tx.list('service'))
  const before = services()
  const paths = pathsWhere(
    ({ registeredArguments: [first], options }) =>
      /\b(service|task|job)\b/.test(`${first?.name()} ${first?.description}`) ||
      options.some(({ flags }) => flags.includes('<task>')),
  ).filter(path => !UNSERVED.includes(path))
  t.ok(paths.includes('service pause'))
  for (const path of paths)
    for (const name of ['web', 'shop_wbe']) {
      const line = `${path} ${(ARGUMENTS[path] ?? 'NAME').replace('NAME', name)}`
      // `run` leaves all other exit codes to its command.
      const code = path === 'run' ? 125 : 1
      t.match(await skein(...line.split(' ')), { code, stderr: 'did you mean shop_web?' }, line)
    }
  t.same(services(), before)
})
