// Goal: skein cluster backup, restore and recover produce the expected output, files and exit code.
// Method: call run() with captured streams against a fake daemon. No process is started.
import t from 'tap'
import { Exit } from '../../cli/failure.ts'
import { BackupFramer } from '../../proto/backup-file.ts'
import { started as start } from './started.ts'

t.test('cluster backup writes a complete backup, or nothing', async t => {
  const { daemon, skein, files } = await start(t)
  const framer = new BackupFramer()
  const header = {
    clusterId: 'c1',
    clusterName: 'harbour',
    index: 77,
    term: 2,
    createdAtMs: 1,
    skeinVersion: '1',
  }
  daemon.backup = [framer.begin(header), framer.body(Buffer.from('state')), framer.end()]
  const { code, stdout } = await skein('cluster', 'backup', 'harbour.bak')
  t.equal(code, Exit.DONE)
  t.match(stdout, /Backed up cluster harbour \(c1\) at index 77 to harbour.bak/)
  t.match(stdout, /all secrets/)
  t.match(files.get('harbour.bak'), /^skein-backup 1\n/)
  files.clear()
  daemon.backup = daemon.backup.slice(0, 2)
  const cut = await skein('cluster', 'backup', '--stale', 'harbour.bak')
  t.equal(cut.code, Exit.FAILED)
  t.match(cut.stderr, /truncated/)
  t.equal(files.size, 0)
  t.same(daemon.calls, ['backup', 'listServices', 'backup stale'])
})

t.test('cluster backup verify without a backup does not write a file named verify', async t => {
  const { daemon, skein } = await start(t)
  t.match(await skein('cluster', 'backup', 'verify'), {
    code: Exit.USAGE,
    stderr: /specify a backup file/,
  })
  t.same(daemon.calls, [])
})

t.test('cluster backup does not take a guessed subcommand for a file name', async t => {
  const { daemon, skein } = await start(t)
  for (const word of ['ls', 'LIST', 'restore', 'help'])
    t.match(await skein('cluster', 'backup', word), {
      code: Exit.USAGE,
      stderr: new RegExp(`skein cluster backups\n.*skein cluster backup \\./${word}`),
    })
  t.same(daemon.calls, [])
})

t.test('cluster restore uploads the file in chunks and reports the restored cluster', async t => {
  const { daemon, skein, files } = await start(t)
  files.set('harbour.bak', 'x'.repeat(2_500_000))
  const { code, stdout } = await skein(
    'cluster',
    'restore',
    'harbour.bak',
    '--advertise-addr',
    'eth1',
  )
  t.equal(code, Exit.DONE)
  t.same(daemon.calls, ['restore 2500000 bytes in 3 at eth1'])
  t.match(
    stdout,
    /Restored cluster harbour \(c1\) at index 77 from a backup created about an hour ago\./,
  )
  t.match(stdout, /^  2 services, 1 secret, 3 nodes$/m)
  files.set('harbour.bak', 'x')
  const refused = await skein('cluster', 'restore', 'harbour.bak')
  t.equal(refused.code, Exit.FAILED)
  t.match(refused.stderr, /truncated/)
})

t.test('cluster restore --drill is sent as a drill', async t => {
  const { daemon, skein, files } = await start(t)
  files.set('harbour.bak', 'x'.repeat(100))
  const result = await skein('cluster', 'restore', '--drill', 'harbour.bak')
  t.match(result, { code: Exit.DONE, stdout: /This is a drill/ })
  t.match(daemon.calls.join(), /restore 100 bytes .* as a drill/)
})

t.test('cluster recover shows what will be lost and requires confirmation', async t => {
  const { daemon, skein, answers } = await start(t)
  const led = await skein('cluster', 'recover', '--yes')
  t.equal(led.code, Exit.FAILED)
  t.match(led.stderr, /there is a leader/)
  daemon.recovery = {
    lastIndex: 120,
    lastTerm: 4,
    commitIndex: 118,
    raftId: 1,
    managers: [
      { raftId: 1, hostname: 'h1', facts: {} },
      { raftId: 2, hostname: 'h2', address: '10.0.0.2:2377', error: 'refused' },
    ],
  }
  daemon.calls.length = 0
  const mute = await skein('cluster', 'recover')
  t.equal(mute.code, Exit.FAILED)
  t.match(mute.stderr, /no terminal.*\n.*--yes/)
  t.match(
    mute.stdout,
    /ends at entry 120 \(term 4\) and is committed up to entry 118\. The last 2 entries are not known/,
  )
  t.match(mute.stdout, /^  h2 \(10\.0\.0\.2:2377\)  unreachable$/m)
  answers.push('y')
  const unsure = await skein('cluster', 'recover')
  t.match(unsure.stderr, /nothing was changed/)
  t.notOk(daemon.calls.includes('recover confirm'))
  answers.push('yes')
  t.equal((await skein('cluster', 'recover')).code, Exit.DONE)
  t.match(daemon.calls.at(-1), /recover confirm/)
  daemon.calls.length = 0
  t.match(await skein('cluster', 'recover', '--yes', '--force'), {
    code: 0,
    stdout: /is now the only manager/,
  })
  t.same(
    daemon.calls.filter(call => call !== 'recover'),
    ['recover force', 'recover confirm force'],
  )
})
