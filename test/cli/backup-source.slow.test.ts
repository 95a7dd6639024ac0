// Goal: the cluster backups, verify and restore commands read a repository of scheduled backups
// without a cluster.
// Method: write a repository with the real restic and run the built CLI on it. A fake daemon
// receives the restore.
import { execFileSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import t from 'tap'
import { ensurePackages } from '../lab/install.ts'
import { commandLine } from '../support/command-line.ts'
import { started } from './started.ts'

await ensurePackages(['restic'])
const PASSWORD = "it's a $ecret"
const { daemon, dir } = await started(t)
const [from, keys] = [join(dir, 'backups'), join(dir, 'backups.env')]
const repository = join(from, 'skein-cluster')
const source = ['--from', from, '--secret-file', keys]
const skein = (...args: string[]) => commandLine(join(dir, 's'), ['cluster', ...args], 120_000)

function restic(args: readonly string[], input: Uint8Array = Buffer.alloc(0)): string {
  const env = { ...process.env, RESTIC_PASSWORD: PASSWORD, RESTIC_PASSWORD_COMMAND: '' }
  const argv = ['--repo', repository, '--no-cache', ...args]
  return execFileSync('restic', argv, { env, input, encoding: 'utf8' })
}

/** @returns the snapshot's short id */
function save(content: Uint8Array, tags: string): string {
  const output = restic(['backup', '--stdin', '--stdin-filename=skein.bak', '--tag', tags], content)
  return /snapshot (\w{8}) saved/.exec(output)?.[1] ?? ''
}

restic(['init'])
const released = readFileSync(join(import.meta.dirname, '../released/4986d8ef/cluster.backup'))
const older = save(released, 'cluster')
const latest = save(Buffer.alloc(1_500_000, 0xff), 'cluster')
const unverified = save(Buffer.from('incomplete'), 'cluster,unverified')
writeFileSync(keys, `\ufeffexport RESTIC_PASSWORD="${PASSWORD}"\r\n`)
// The key file takes precedence over variables in the user's shell.
process.env['RESTIC_PASSWORD_COMMAND'] = 'echo wrong'

t.test('lists the verified backups, even when the repository path is relative', async t => {
  const listed = await skein('backups', '-q', ...source.with(1, relative('.', repository)))
  t.same(listed, { code: 0, stdout: `${latest}\n${older}\n`, stderr: '' })
})

t.test('verifies a selected backup', async t => {
  const { stdout } = await skein('backup', 'verify', ...source, '--snapshot', older)
  t.match(
    stdout,
    new RegExp(`^Read snapshot ${older}.*\nBackup of cluster .*\n.* can read this backup: `),
  )
  t.same(daemon.calls, [])
})

t.test('restores the latest verified backup', async t => {
  t.match(await skein('restore', ...source), { code: 0, stdout: `Read snapshot ${latest}` })
  t.match(daemon.calls.splice(0).join(), /^restore 1500000 bytes/)
})

t.test('reports a source that cannot be read, and restores nothing', async t => {
  const fails = async (args: readonly string[], code: number, stderr: RegExp): Promise<void> => {
    t.match(await skein('restore', ...args), { code, stderr }, stderr.source)
  }
  await fails([...source, '--snapshot', unverified], 1, /no verified backup/)
  await fails(source.with(1, join(dir, 'none')), 1, /no backup repository at .*none\/skein-cluster/)
  await fails([], 125, /a backup file, or .* --from/)
  await fails(['file', ...source], 125, /not both/)
  await fails(['file', '--snapshot', older], 125, /--snapshot requires --from/)
  await fails(['--from', from], 125, /requires --secret-file/)
  writeFileSync(keys, 'RESTIC_PASSWORD=wrong\n')
  await fails(source, 1, /wrong password/)
  writeFileSync(keys, PASSWORD)
  await fails(source, 1, /does not contain a RESTIC_PASSWORD/)
  t.same(daemon.calls, [])
})

t.test('the backups of two clusters require a choice', async t => {
  writeFileSync(keys, `RESTIC_PASSWORD="${PASSWORD}"`)
  const [a, b] = ['a', 'b'].map(id => save(released, `cluster,cluster=${id}`))
  const stderr = new RegExp(`several clusters.*${a}.*${b}`, 's')
  t.match(await skein('restore', ...source), { code: 1, stderr })
  t.match(await skein('backup', 'verify', ...source, '--snapshot', a ?? ''), { code: 0 })
})
