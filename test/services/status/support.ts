// Lists the problems of a store, or of hand-built objects, through the Control API's handler.
import { listProblems } from '../../../manager/api/cluster/problems.ts'
import type { ControlDeps } from '../../../manager/api/deps.ts'
import { make } from '../../../proto/codec.ts'
import { type Problem, v1 } from '../../../proto/index.ts'
import type { ObjectKind, StoreTables } from '../../../services/kinds/tables.ts'
import { caller } from '../../manager/api/fixture.ts'
import { World } from '../../manager/world.ts'

export type Objects = { readonly [K in ObjectKind]?: readonly StoreTables[K][] }

export async function problemsIn(
  { deps }: World,
  more: Partial<ControlDeps> = {},
  by = caller,
): Promise<readonly Problem[]> {
  return (await listProblems({ ...deps, nodeId: () => 'n1', ...more }, { hostLoss: false }, by))
    .problems
}

/** Returns a cluster without control loops, whose objects were stored a minute ago. */
export async function frozen(objects: Objects): Promise<World> {
  const world = new World()
  await world.store.update(tx => {
    const all = { cluster: [make(v1.Cluster, { id: 'c', spec: {} })], ...objects }
    for (const [kind, list] of Object.entries(all))
      for (const object of list) tx.create(kind as ObjectKind, object)
  })
  await world.run(60_000)
  return world
}

export async function sentences(
  objects: Objects,
  more: Partial<ControlDeps> = {},
): Promise<readonly string[]> {
  const problems = await problemsIn(await frozen(objects), more)
  return problems.map(({ severity, name, message }) => `${severity}: ${name} ${message}`)
}
