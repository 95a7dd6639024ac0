// Goal: every command that a message suggests can be run exactly as printed.
// Method: extract the command lines from the source, and look up each command, flag and argument in
// the CLI's declarations.
import { readFileSync } from 'node:fs'
import t from 'tap'
import { commandLineError, printedAdvice } from '../manual/advice.ts'
import { dockerFaultIn } from '../manual/docker-advice.ts'
import { builtCommands } from '../support/built-commands.ts'

t.test('commands in messages exist, with their flags and arguments', async t => {
  const commands = await builtCommands()
  const advice = printedAdvice()
  t.ok(advice.length > 80, `${advice.length} command lines`)
  const wrong = advice.flatMap(({ place, text }) => {
    const fault = commandLineError(text, commands)
    return fault === undefined ? [] : [`${place}: ${fault}: ${text}`]
  })
  t.same(wrong, [])
})

/** Read-only commands. For these, it is enough to check that they exist. */
const READS =
  /\b(backups|checkpoints|events|history|inspect|ls|ps|why|status|logs|info|version|doctor|completion|join-token|unlock-key|daemon)$/

/**
 * Maps each remaining suggested command to the test that runs it exactly as printed, or to the
 * reason that it is untested.
 */
const TRIED: Readonly<Record<string, string>> = {
  'backup-target create': 'test/histories/backup-passwords.slow.test.ts',
  'backup-target rm': 'test/histories/backup-passwords.slow.test.ts',
  'certificate renew': 'test/e2e/commands/certificates.ts',
  'certificate rm': 'test/e2e/commands/certificates.ts',
  'cluster recover': 'test/e2e/backup.test.ts',
  'context create': 'test/e2e/commands/remote.ts',
  'context docker': 'test/e2e/commands/remote.ts',
  'context rm': 'test/e2e/commands/remote.ts',
  'context use': 'test/e2e/commands/remote.ts',
  'git pause': 'test/e2e/commands/git.ts',
  'git resume': 'test/e2e/commands/git.ts',
  'git sync': 'test/e2e/commands/git.ts',
  'git unlink': 'test/e2e/commands/git.ts',
  'job run': 'test/e2e/commands/jobs.ts',
  login: 'test/e2e/commands/remote.ts',
  'network encrypt': 'test/e2e/encrypt-in-place.slow.test.ts',
  'network update': 'test/cli/advice.test.ts',
  'node demote': 'test/e2e/operators.slow.test.ts',
  'node promote': 'test/cli/advice.test.ts',
  'node unfence': 'test/e2e/commands/cluster.ts',
  'node update': 'test/e2e/operators.slow.test.ts',
  rebalance: 'test/e2e/commands/general.ts',
  run: 'test/e2e/commands/containers.ts',
  'secret create': 'test/agent/volumes/restic/password.slow.test.ts',
  'service promote': 'test/e2e/commands/services.ts',
  'service replace': 'test/e2e/commands/cluster.ts',
  'service revert': 'test/e2e/commands/services.ts',
  'service scale': 'test/e2e/commands/services.ts',
  'stack checkpoint': 'test/e2e/commands/stacks.ts',
  'stack clone': 'test/histories/clone-past.slow.test.ts',
  'stack rollback': 'test/e2e/commands/stacks.ts',
  'stack start': 'test/e2e/commands/stacks.ts',
  'stack backup': 'test/e2e/commands/storage.ts',
  'stack restore': 'test/e2e/commands/storage.ts',
  'stack stop': 'test/e2e/commands/stacks.ts',
  'swarm metrics-token': 'test/e2e/commands/cluster.ts',
  'swarm leave': 'test/e2e/operators.slow.test.ts',
  'swarm update': 'test/cli/advice.test.ts',
  'token rm': 'test/e2e/commands/access.ts',
  'user cert': 'test/e2e/commands/access.ts',
  'node drain': 'test/histories/safe-advice.slow.test.ts',
  'volume accept': 'test/e2e/commands/storage.ts',
  'volume backup': 'test/cli/advice.test.ts',
  'volume create': 'test/cli/advice.test.ts',
  'volume move': 'test/cli/advice.test.ts',
  'volume settle': 'test/cli/advice.test.ts',
}
const NOT_TRIED: Readonly<Record<string, string>> = {
  'certificate enable': 'it would contact a public authority; tests specify a local one',
  'cluster backup': 'it needs a file; test/e2e/backup.test.ts gives one',
  'cluster restore': 'it needs a file; test/e2e/backup.test.ts gives one',
  deploy: 'users specify their own file',
  'git link': 'users fill in the options to change',
  'host add': 'it needs SSH to another host',
  'stack rm': 'it is followed by a volume removal that can delete data',
  'manager repair': 'hosts of the lab need --data-dir; test/e2e/wal.slow.test.ts gives it',
  'network create':
    'it needs a configuration on the engines; test/e2e/local-networks.slow.test.ts has one',
  'node rm': 'the message does not name a node; test/e2e/wal.slow.test.ts removes one',
  'proxy update': 'users fill in the options to change',
  restart: 'users must first make room on a node',
  'service resume':
    'it needs the loops of a manager; test/manager/workloads/rollout/pause.test.ts resumes updates',
  'service create': 'it repeats the command with --force',
  'service rm': 'it removes the service instead of fixing a problem',
  'service rollback':
    'it needs the loops of a manager; test/manager/controller/updates.test.ts rolls back',
  'service update': 'users fill in the options to change',
  'swarm ca': 'it retries the rejected operation at a later time',
  'swarm init': 'every e2e test begins with it',
  'swarm join': 'it needs a token; every e2e test gives one',
  'volume failover': 'it needs a lost node; test/e2e/failover.test.ts has one',
  'volume restore': 'it needs a lost node; test/e2e/volume-restore.test.ts has one',
  'swarm unlock': 'it reads the key from a terminal; test/daemon/lock.test.ts gives it',
  'token create': 'users choose the permissions',
  upgrade: 'it needs another release; test/e2e/upgrade.test.ts has one',
  'volume prune': 'it repeats the command with --force',
  'volume rm': 'its mount must be removed first; test/e2e/seed.slow.test.ts removes such a volume',
  'user update': 'with --password it prompts on a terminal',
}

t.test('each suggested command that changes state is tested or has an exemption', async t => {
  const commands = await builtCommands()
  const paths = printedAdvice().flatMap(({ text }) => {
    const words = text.split(/[^\w-]+/).slice(1)
    const path = [words.slice(0, 2).join(' '), words[0] ?? '']
    return commands.find(({ spellings }) => spellings.some(each => path.includes(each)))?.path ?? []
  })
  const changing = [...new Set(paths)].filter(path => !READS.test(path)).toSorted()
  const known = Object.keys({ ...TRIED, ...NOT_TRIED })
  const unknown = changing.filter(path => !known.includes(path))
  t.same(unknown, [], 'each belongs to TRIED or NOT_TRIED above')
  const gone = known.filter(path => !changing.includes(path))
  t.same(gone, [], 'every listed command appears in a message')
  for (const [path, file] of Object.entries(TRIED))
    t.ok(readFileSync(file, 'utf8').includes(path), `${file}: ${path}`)
})

t.test('detects an invalid command line', async t => {
  const commands = await builtCommands()
  const fault = (text: string): string => commandLineError(text, commands) ?? ''
  t.match(fault('skein node repair n1'), /no command node repair/)
  t.match(fault('skein node update --address 10.0.0.1 NODE'), /no flag --address/)
  t.match(fault('skein node promote; then wait'), /needs 1 arguments, not 0/)
  t.match(fault('skein node ls VALUE'), /takes 0 arguments/)
  t.equal(fault('skein node update --availability active VALUE, and wait'), '')
})

t.test('docker commands in messages exist, with their flags and arguments', async t => {
  const advice = printedAdvice('docker')
  t.ok(advice.length > 10, `${advice.length} command lines`)
  const wrong = advice.flatMap(({ place, text }) => {
    const fault = dockerFaultIn(text)
    return fault === undefined ? [] : [`${place}: ${fault}: ${text}`]
  })
  t.same(wrong, [])
  t.match(dockerFaultIn('docker node repair VALUE'), /no docker node repair/)
  t.match(dockerFaultIn('docker service ps --all VALUE'), /no flag --all/)
  t.match(dockerFaultIn('docker -H VALUE network create --config-only'), /needs 1 arguments/)
})
