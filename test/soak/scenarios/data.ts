// Backups of the cluster and of volumes, volume moves, and logins with a password.
import assert from 'node:assert'
import { join } from 'node:path'
import { logInAndOut } from '../drills/console.ts'
import { type Turn, dockerOf } from '../drills/drill.ts'
import { BASE, PASSWORD } from '../fixtures.ts'
import { exec, withContainer } from './containers.ts'
import { type Scenario, skein, withCleanUp } from './scenario.ts'

/** All hosts of a lab share the disk. */
const backupDir = ({ bed }: Turn): string => join(bed.cluster.lab.client.dir, 'backups')

const removeVolume = (turn: Turn, name: string): Promise<unknown> =>
  dockerOf(turn).send({ method: 'DELETE', path: `/volumes/${name}?force=1` }, 204)

const volume: Scenario = {
  name: 'back up, restore and move a volume',
  uses: { container_starts: 1, volume_backups: 1, volume_copies: 1 },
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
        await skein(turn, 'volume', 'move', name, '--to', via.daemon.host.name)
      },
      () => removeVolume(turn, turn.name),
    ),
}

const cluster: Scenario = {
  name: 'back up the cluster',
  async run(turn) {
    assert.match(await turn.via.rpc.open('Local.backup', {}).ended(), /status: OK/)
    const repository = ['--to', backupDir(turn), '--secret', BASE]
    assert.match(await skein(turn, 'cluster', 'backup', ...repository), /read back/)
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

export const DATA_SCENARIOS: readonly Scenario[] = [volume, cluster, logins]
