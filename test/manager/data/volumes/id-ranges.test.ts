// Goal: data is not moved or restored to an engine on which its files would have other owners.
// Method: describe two engines, and check a running service's volume against them.
import t from 'tap'
import { describeNode } from '../../../../agent/executor/docker/describe.ts'
import { moveObstacle } from '../../../../manager/data/volumes/move/request.ts'
import { restoreObstacle } from '../../../../manager/data/volumes/restore/obstacle.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'
import { aPathWorld, service } from '../paths/path-world.ts'

function engineOf(root: string) {
  const info = { DockerRootDir: `/docker/${root}`, SecurityOptions: root ? ['name=userns'] : [] }
  return describeNode(info as never, {} as never).engine
}

for (const [here, there, setting, expected] of [
  ['1000.1000', '2000.2000', 'init: true', /1000:1000.*2000:2000.*subuid/],
  ['', '2000.2000', 'init: true', /0:0.*2000:2000/],
  ['1000.1000', '1000.1000', 'init: true', /^$/],
  ['1000.1000', 'unknown', 'init: true', /^$/],
  ['1000.1000', '2000.2000', 'userns_mode: host', /^$/],
] as const)
  t.test(`from "${here}" to "${there}" with ${setting}`, async t => {
    const p = await aPathWorld(t)
    await p.deploy(`${service('db', ['db:/data'], setting)}volumes: { db: {} }`)
    const [home = ''] = p.where('db')
    await p.world.store.update(tx => {
      for (const node of tx.list('node')) {
        const engine = engineOf(node.id === home ? here : there)
        const description = make(v1.NodeDescription, { ...node.description, engine })
        tx.update('node', { ...node, description })
      }
      const to = tx.resolve('node', home === 'n1' ? 'n2' : 'n1')
      t.match(moveObstacle(tx, tx.list('volume'), tx.resolve('node', home), to), expected)
      t.match(restoreObstacle(tx, tx.list('volume'), to), expected)
    })
  })
