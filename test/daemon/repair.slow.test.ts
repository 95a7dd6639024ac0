// Goal: only one process can use a data directory. `skein manager repair` repairs a corrupt log
// only after it has shown what will be lost and the user has confirmed.
// Method: run the real commands on a directory with a corrupted encrypted log.

import { execFile } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { RaftNode } from 'raft-ts'
import { aesSealer, nodeFs } from 'raft-ts/storage'
import t from 'tap'
import { existingMember, memberState, writeMember } from '../../daemon/member/member-state.ts'
import { lockDataDir } from '../../daemon/process/data-lock.ts'
import { repairManager } from '../../daemon/repair/log.ts'
import { formatUnlockKey } from '../../proto/unlock-key.ts'
import { systemClock } from '../../runtime/clock.ts'
import { messageOf } from '../../runtime/errors.ts'
import { systemFs } from '../../runtime/fs.ts'
import { systemRandom } from '../../runtime/random.ts'

const root = resolve(import.meta.dirname, '../..')
const program = (name: string, ...args: string[]) =>
  promisify(execFile)(
    process.execPath,
    ['--conditions=development', `daemon/${name}.ts`, ...args],
    { cwd: root, timeout: 60_000 },
  ).then(
    said => ({ code: 0, ...said }),
    (error: { code: number; stdout: string; stderr: string }) => error,
  )

/** Creates a manager's data directory with ten log entries, the last of which is acknowledged. */
async function aManager(dataDir: string): Promise<{ segment: string }> {
  const member = await memberState(systemFs, dataDir, systemRandom)
  const dir = join(dataDir, 'manager/raft')
  const node = await RaftNode.open(
    {
      id: member.raftId,
      dir,
      fs: nodeFs,
      clock: systemClock,
      random: () => systemRandom.next(),
      encrypt: aesSealer(member.dataKey, systemRandom, member.formerKeys),
      segmentBytes: 65_536,
      stateMachine: {
        apply: entries => entries,
        snapshot: () => new Uint8Array(),
        restore: () => undefined,
      },
      send: () => undefined,
      onFatal: error => {
        throw error
      },
    },
    { bootstrap: [{ id: member.raftId, address: 'here:1', learner: false }] },
  )
  // The only member of a cluster becomes leader immediately, and the read waits for that election.
  await node.readIndex()
  for (let i = 0; i < 8; i++) await node.propose(Buffer.from(`secret text ${i}`))
  await node.stop()
  return { segment: join(dir, 'wal/0000000001.wal') }
}

t.test('a second daemon reports the process that holds the directory', async t => {
  const dir = t.testdir()
  const unlock = await lockDataDir(dir, 'a test')
  const refused = new RegExp(
    `${dir} is in use by process ${process.pid} \\(a test\\): stop it first`,
  )
  await t.rejects(lockDataDir(dir, 'another'), { code: 'FailedPrecondition', message: refused })
  const programs = ['main', 'repair'].map(name => program(name, '--data-dir', dir))
  for (const said of await Promise.all(programs)) t.match(said, { code: 1, stderr: refused })
  unlock()
  const again = await lockDataDir(dir, 'another')
  t.equal(readFileSync(join(dir, 'lock'), 'utf8'), `${process.pid} another\n`)
  again()
})

t.test('the lock is released when its process exits, however it exits', async t => {
  const dir = t.testdir()
  const script = `
    const { lockDataDir } = await import('./daemon/process/data-lock.ts')
    await lockDataDir(${JSON.stringify(dir)}, 'the victim')
    process.kill(process.pid, 'SIGKILL')`
  const args = ['--conditions=development', '--input-type=module', '-e', script]
  const killed = await promisify(execFile)(process.execPath, args, { cwd: root }).catch(
    (error: unknown) => error,
  )
  t.match(killed, { signal: 'SIGKILL' })
  t.match(readFileSync(join(dir, 'lock'), 'utf8'), /the victim/)
  const unlock = await lockDataDir(dir, 'the next')
  unlock()
})

/** Runs the repair, responds to its prompt with `answer`, and returns the output. */
async function repair(dataDir: string, answer: boolean): Promise<{ said: string; asked: number }> {
  let said = ''
  let asked = 0
  await repairManager({
    dataDir,
    fs: systemFs,
    raftFs: nodeFs,
    random: systemRandom,
    write: text => (said += text),
    confirm: async () => {
      asked++
      return answer
    },
  }).catch((error: unknown) => {
    said += messageOf(error)
  })
  return { said, asked }
}

t.test('reports a corrupt log, and truncates it after confirmation', async t => {
  const dir = t.testdir()
  const { segment } = await aManager(dir)
  t.match(await repair(dir, true), { asked: 0, said: /log is intact/ })

  const bytes = readFileSync(segment)
  t.notOk(bytes.includes('secret text'), 'the log is encrypted')
  const at = bytes.lastIndexOf('RAFT') - 20
  bytes[at] = (bytes[at] ?? 0) ^ 1
  writeFileSync(segment, bytes)

  const { said, asked } = await repair(dir, false)
  t.equal(asked, 1)
  t.match(said, /0000000001\.wal is damaged at byte \d+: invalid record/)
  t.match(said, /kept: everything up to entry \d+/)
  t.match(said, /nothing was changed; use --yes to skip the prompt$/)
  t.same(readFileSync(segment), bytes)

  const done = await repair(dir, true)
  t.match(done.said, /Repaired: the log now ends at entry \d+/)
  t.match(done.said, /only manager\. You can now start its daemon/)
  t.same(readFileSync(join(dir, 'manager/raft/wal.damaged-1/0000000001.wal')), bytes)
  t.match(await repair(dir, true), { asked: 0, said: /log is intact/ })
})

t.test('when the list of managers is lost, the advice is not to continue alone', async t => {
  const dir = t.testdir()
  const { segment } = await aManager(dir)
  const bytes = readFileSync(segment)
  const first = bytes.indexOf('RAFT', bytes.indexOf('RAFT') + 4)
  bytes[first - 20] = (bytes[first - 20] ?? 0) ^ 1
  writeFileSync(segment, bytes)
  const { said } = await repair(dir, true)
  t.match(said, /the log now ends at entry 0/)
  t.match(said, /The list of managers was among the lost entries.*join again.*cluster restore/)
})

t.test('a list of managers from before this one joined counts as lost', async t => {
  const dataDir = t.testdir()
  const { segment } = await aManager(dataDir)
  const founder = await memberState(systemFs, dataDir, systemRandom)
  const file = { fs: systemFs, dataDir, random: systemRandom }
  await writeMember(file, { ...founder, raftId: founder.raftId + 1 })
  const bytes = readFileSync(segment)
  const at = bytes.lastIndexOf('RAFT') - 20
  bytes[at] = (bytes[at] ?? 0) ^ 1
  writeFileSync(segment, bytes)
  t.match((await repair(dataDir, true)).said, /The list of managers was among the lost entries/)
})

t.test('without a manager there is nothing to repair', async t => {
  t.match(await repair(t.testdir(), true), { asked: 0, said: /does not contain manager state/ })
})

t.test('a locked manager can be repaired only with its unlock key', async t => {
  const dataDir = t.testdir()
  const kek = Buffer.alloc(32, 5)
  await aManager(dataDir)
  const place = { fs: systemFs, dataDir, random: systemRandom }
  const state = await existingMember(place)
  if (state) await writeMember({ ...place, kek }, state)
  const repair = (key: string | undefined): Promise<string> => {
    let said = ''
    const write = (text: string): void => {
      said += text
    }
    const unlockKey = async () => key
    return repairManager({
      ...place,
      raftFs: nodeFs,
      write,
      confirm: async () => true,
      unlockKey,
    }).then(() => said)
  }
  await t.rejects(repair(undefined), { code: 'FailedPrecondition', message: /--unlock-key-file/ })
  await t.rejects(repair(formatUnlockKey(Buffer.alloc(32, 6))), { code: 'FailedPrecondition' })
  t.match(await repair(formatUnlockKey(kek)), /The log is intact/)
})
