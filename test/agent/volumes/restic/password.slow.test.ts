// Goal: a node creates no remote repository with the published password, and the steps that status
// gives for an existing one change its password.
// Method: carry out a simulated cluster's orders and advice with the real restic and an S3 server.
import { execFile } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { hostCommands as commands } from '../../../../agent/tools/commands.ts'
import { Restic } from '../../../../agent/volumes/restic/restic.ts'
import { systemClock as clock } from '../../../../runtime/clock.ts'
import { restoredRepository } from '../../../../services/backup/lineage.ts'
import { aBackupCluster, commandsIn, KEYS } from '../../../histories/backup-passwords.ts'
import { cheapRepository, withEachRestic } from '../../../support/restic.ts'
import { delayedS3 } from '../../../support/s3.ts'

const { signal } = new AbortController()
const resticFor = (repository: string, environment: Readonly<Record<string, string>>): Restic =>
  new Restic({ commands, clock }, { repository, environment }, signal)

await withEachRestic(t, t => {
  t.test('creates a remote repository only with a password', async t => {
    const { address, directory, environment } = await delayedS3(t, t.testdir())
    const denied = { message: /would be a new repository, which needs its own password/ }
    await t.rejects(resticFor(`${address}/db`, environment).open(), denied)
    const literal = resticFor(`${address}/db`, { ...environment, RESTIC_PASSWORD: 'skein' })
    await t.rejects(literal.open({ knownRepositories: [], newRepository: true }), denied)
    cheapRepository(join(directory, 'old'))
    const ofRestoredCluster = restoredRepository(`${address}/old`, 'abc')
    await t.rejects(resticFor(ofRestoredCluster, environment).open(), denied)
    t.same(readdirSync(directory), ['old'])
    await resticFor(`${address}/db`, { ...environment, RESTIC_PASSWORD: 'harbour' }).open()
    t.same(readdirSync(directory), ['db', 'old'])
  })

  t.test("status's steps change the password, and keep the backups", async t => {
    const root = t.testdir({ s3: {}, data: { file: 'orders' }, restored: {} })
    const s3 = await delayedS3(t, join(root, 's3'))
    const { cluster, deploy, dropPassword, problems, skein } = await aBackupCluster(t)
    cheapRepository(join(s3.directory, 'app_data'))
    await deploy({})
    await skein(`volume backup app_data --to ${s3.address} --secret old`)
    await dropPassword()
    await skein('volume backup app_data')
    const latestOrder = (): Restic => {
      const order = cluster.nodes.flatMap(({ backups }) => backups.orders).at(-1)?.backup
      return resticFor(order?.backup?.repository ?? '', order?.environment ?? {})
    }
    const backUp = async (restic: Restic): Promise<string> => {
      await restic.open()
      const reading = await restic.read(join(root, 'data'), { tags: [] })
      return (await restic.commit(reading, { keep: 0, snapshot: '' })).snapshot
    }
    const before = latestOrder()
    const first = await backUp(before)

    const remedy = (await problems('backup-default-password'))[0]?.remedy ?? ''
    const change = /password: (.*?); then /.exec(remedy)?.[1] ?? ''
    const env = { ...process.env, ...s3.environment, RESTIC_CACHE_DIR: join(root, 'cache') }
    const changing = promisify(execFile)('sh', ['-c', change], { env, timeout: 60_000 })
    changing.child.stdin?.end('new one\n')
    await changing
    cluster.write({ 'new.env': `${KEYS}RESTIC_PASSWORD=new one\n` })
    const steps = commandsIn(remedy.replace('FILE', join(cluster.project, 'new.env')))
    t.match(steps, ['secret create', 'volume backup'])
    for (const line of steps) t.match(await skein(line), { exit: 0 }, line)

    await t.rejects(before.list(), { message: /^wrong password/ })
    const after = latestOrder()
    await backUp(after)
    await after.restore(await after.find(first), join(root, 'restored'))
    t.equal(readFileSync(join(root, 'restored/file'), 'utf8'), 'orders')
    t.same(await problems('backup-default-password'), [])
  })
})
