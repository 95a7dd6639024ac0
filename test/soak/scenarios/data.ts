// Soak test scenarios for cluster and volume backups, volume moves, volume seeding, and password
// logins.
import assert from 'node:assert'
import { createHash, randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { SeedKind } from '../../../services/project/seed.ts'
import { until } from '../../support/cluster.ts'
import { logInAndOut } from '../drills/console.ts'
import { type Turn, dockerOf } from '../drills/drill.ts'
import { BACKUP_SECRET, BASE, PASSWORD } from '../fixtures.ts'
import { exec, withContainer } from './containers.ts'
import { type Scenario, skein, withCleanUp } from './scenario.ts'

/** All lab hosts share the local disk. */
const backupDir = ({ bed }: Turn): string => join(bed.cluster.lab.client.dir, 'backups')

const removeVolume = (turn: Turn, name: string): Promise<unknown> =>
  dockerOf(turn).send({ method: 'DELETE', path: `/volumes/${name}?force=1` }, 204)

const volume: Scenario = {
  name: 'back up, restore and move a volume',
  uses: {
    container_starts: 1,
    backup_copies: 1,
    volume_backups: 2,
    volume_copies: 1,
    volume_removals: 1,
  },
  run: turn =>
    withCleanUp(
      async () => {
        const { name, via } = turn
        const restored = `${name}-restored`
        await withContainer(turn, { NetworkMode: 'none', Binds: [`${name}:/data`] }, () =>
          exec(dockerOf(turn), name, 'seq 100000 > /data/numbers'),
        )
        await skein(turn, 'volume', 'backup', name, '--to', backupDir(turn))
        await skein(turn, 'volume', 'restore', name, '--as', restored)
        await removeVolume(turn, restored)
        await skein(turn, 'volume', 'backup', name, '--to', 'cluster', '--copies', '2')
        await skein(turn, 'volume', 'move', name, '--to', via.daemon.host.name)
      },
      () => removeVolume(turn, turn.name),
    ),
}

const seed: Scenario = {
  name: 'seed a volume',
  uses: { volume_seeds: 1 },
  run: turn =>
    withCleanUp(
      async () => {
        const { name: id, via, task } = turn
        const data = randomBytes(100_000)
        const hash = createHash('sha256').update(data).digest('hex')
        const file = { path: Buffer.from('file'), kind: SeedKind.FILE, size: data.length, hash }
        const spec = make(v1.VolumeSpec, { annotations: { name: id } })
        await via.rpc.control.prepareSeed({ spec, nodeId: task.nodeId })
        await via.rpc.control.writeSeed({ id, stepId: 'upload', upload: { hash, data } })
        const apply = { id, stepId: 'apply', apply: { entries: [file], last: true } }
        const isApplied = async (): Promise<boolean> =>
          (await via.rpc.control.writeSeed(apply)).report?.running === false
        await until(isApplied, 30_000, () => 'the batch is still running')
        const { report } = await via.rpc.control.readSeed({ id, stepId: 'list', list: {} })
        assert.equal(report?.entries[0]?.hash, hash)
      },
      () => removeVolume(turn, turn.name),
    ),
}

const cluster: Scenario = {
  name: 'back up the cluster',
  async run(turn) {
    assert.match(await turn.via.rpc.open('Local.backup', {}).ended(), /status: OK/)
    const repository = ['--to', backupDir(turn), '--secret', BACKUP_SECRET]
    assert.match(await skein(turn, 'cluster', 'backup', ...repository), /; verified/)
  },
}

const logins: Scenario = {
  name: 'log in with a password',
  uses: { password_checks: 3 },
  async run({ via: { browser } }) {
    const wrong = { name: BASE, password: 'not the password' }
    await browser.send({ method: 'POST', path: '/api/session', body: wrong }, 401)
    const login = { name: BASE, password: PASSWORD }
    await Promise.all([logInAndOut(browser, login), logInAndOut(browser, login)])
    await browser.send({ method: 'GET', path: '/api/day' }, 401)
  },
}

export const DATA_SCENARIOS: readonly Scenario[] = [volume, seed, cluster, logins]
