// Reads what a sealed copy has on a simulated cluster, and what is left of it.
import type { Test } from 'tap'
import { make } from '../../proto/codec.ts'
import { CredentialKind, v1 } from '../../proto/index.ts'
import { isWorkspace } from '../../services/data/workspace-volume.ts'
import { nameOf } from '../../services/kinds/object-names.ts'
import { isServing, taskName } from '../../services/task/task.ts'
import { addBackupSecret, BACKUP_SECRET } from '../support/backup-secret.ts'
import { Shop, shopFile } from './checkpoint-fixture.ts'
import type { CommandResult } from './client.ts'
import { aCluster, type SimulatedCluster, STACK } from './cluster.ts'
import type { Repositories } from './node-backups.ts'
import { mountsOf } from './node.ts'

export const COPY = 'trial'

export function run(cluster: SimulatedCluster, line: string): Promise<CommandResult> {
  return cluster.skein(...line.split(' ').filter(Boolean))
}

export function clone(cluster: SimulatedCluster, flags = ''): Promise<CommandResult> {
  return run(cluster, `stack clone ${STACK} ${COPY} ${flags}`)
}

/** Returns what each running task of the copy finds at each mount, such as `trial_db.1:/db`. */
export function seenByCopy({ store, nodes }: SimulatedCluster): Record<string, string> {
  const tasks = store.view(tx => tx.list('task')).filter(isServing)
  const seen = tasks
    .filter(({ serviceName }) => serviceName.startsWith(`${COPY}_`))
    .flatMap(task =>
      mountsOf(task).map(({ source, target }) => {
        const disk = nodes.find(({ id }) => id === task.nodeId)?.disk
        const volume = source || (task.storage?.inheritedVolumes[target] ?? '')
        const name = task.slot ? taskName(task) : `${task.serviceName}.${task.nodeId}`
        return [`${name}:${target}`, disk?.contents.get(volume) ?? ''] as const
      }),
    )
  return Object.fromEntries(seen)
}

/** Lists the objects and engine volumes of the cluster, to compare them before and after a copy. */
export function inventory({ store, nodes }: SimulatedCluster): readonly string[] {
  const kinds = ['stack', 'service', 'network', 'secret', 'config', 'volume'] as const
  return [
    ...kinds.flatMap(kind => store.view(tx => tx.list(kind)).map(it => `${kind} ${nameOf(it)}`)),
    ...store.view(tx => tx.list('revision')).map(({ id }) => `revision ${id}`),
    ...nodes.flatMap(({ id, disk }) => [...disk.volumes.keys()].map(name => `${id} ${name}`)),
  ].toSorted()
}

export function stagingVolumes({ nodes }: SimulatedCluster): readonly string[] {
  return nodes.flatMap(({ disk }) => [...disk.volumes.keys()].filter(isWorkspace))
}

/** What the copy of a shop finds if it has this value in all three kinds of data. */
export function shopData(value: string): Record<string, string> {
  const mounts = ['db.1:/db', 'web.1:/uploads', 'web.1:/index']
  return Object.fromEntries(mounts.map(each => [`${COPY}_${each}`, value]))
}

export function backedUpShopFile(version: number): Record<string, string> {
  const backup = `x-skein: { backup: { to: "s3://backups", secret: ${BACKUP_SECRET}, every: 240h } }`
  const secrets = `secrets: { ${BACKUP_SECRET}: { external: true } }`
  return { 'compose.yml': [shopFile(version)['compose.yml'], backup, secrets].join('\n') }
}

/** Deploys version 1, and backs up "one". */
export async function aBackedUpShop(t: Test): Promise<Shop> {
  const shop = new Shop(await aCluster(t))
  const { cluster } = shop
  const repositories: Repositories = new Map()
  for (const { backups } of cluster.nodes) backups.repositories = repositories
  await cluster.during(addBackupSecret(cluster.store))
  t.match(await cluster.deploy(backedUpShopFile(1)), { exit: 0 })
  await cluster.run(70_000)
  shop.write('one')
  t.match(await run(cluster, `stack backup ${STACK}`), { exit: 0 })
  return shop
}

/** Creates a token whose ID is `name`, with the given permissions on each stack. */
export function addToken(
  cluster: SimulatedCluster,
  name: string,
  grants: Readonly<Record<string, string>>,
): Promise<void> {
  const roles = Object.entries(grants).map(([stack, rights]) => {
    const id = `${name}-${stack}`
    const spec = { annotations: { name: id }, rights: rights.split(' '), stacks: [stack] }
    return make(v1.Role, { id, spec })
  })
  const spec = { annotations: { name }, roles: roles.map(nameOf), kind: CredentialKind.TOKEN }
  return cluster.store.update(tx => {
    for (const role of roles) tx.create('role', role)
    tx.create('credential', make(v1.Credential, { id: name, spec }))
  })
}
