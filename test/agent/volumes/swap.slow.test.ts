// Goal: whatever the source of the data, and wherever the node crashes, repeating the request
// leaves exactly the new data, and undoing it leaves exactly the old data.
// Method: send the leader's requests to an agent with real files, rsync and restic, from every
// state that a crash can leave (see crashes.ts).
import { mkdirSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { markPath } from '../../../agent/volumes/marks.ts'
import { ensurePackages } from '../../lab/install.ts'
import { DB } from './checkpoint-fixture.ts'
import { CrashingNode, type Operation } from './crashes.ts'
import {
  createData,
  fromBackup,
  fromSetAside,
  listed,
  move,
  removal,
  restoreAsNew,
  restoreInPlace,
} from './data-operations.ts'
import { sh } from './disks.ts'

await ensurePackages(['restic', 'rsync'])

const MARK = 'volumes/db/.skein-mark mark'

async function withOldData({ side }: CrashingNode): Promise<void> {
  writeFileSync(markPath(await createData(side, 'db', 'old')), 'mark')
}

async function withEmptyVolume({ side }: CrashingNode): Promise<void> {
  await side.volumes.create({ name: 'db', labels: {}, options: {} })
}

async function withCheckpoint(node: CrashingNode): Promise<void> {
  await createData(node.side, 'db', 'new')
  await node.node.run('TAKE')
  await node.side.volumes.remove('db')
}

function rollback({ node }: CrashingNode, result: readonly string[], source = DB): Operation {
  const undo = async (): Promise<void> => {
    await node.run('REVERT', [source])
    await node.run('VERIFY', [source])
  }
  return { steps: [() => node.run('EXCHANGE', [source])], undo, result }
}

const OPERATIONS: Readonly<Record<string, (node: CrashingNode) => Promise<Operation>>> = {
  'a move': move,
  async 'a move into an empty volume'(node) {
    await withEmptyVolume(node)
    return move(node)
  },
  async 'a restore of a backup'(node) {
    await withOldData(node)
    return restoreInPlace(node, await fromBackup(node))
  },
  async 'a restore into an empty volume'(node) {
    await withEmptyVolume(node)
    return restoreInPlace(node, await fromSetAside(node))
  },
  'a restore on another node': async node => restoreInPlace(node, await fromSetAside(node)),
  'a restore as a new volume': async node => restoreAsNew(node, await fromBackup(node)),
  async 'a rollback to a checkpoint'(node) {
    await withCheckpoint(node)
    await withOldData(node)
    return rollback(node, [MARK, ...listed('db', 'new'), ...listed('db-before', 'old')])
  },
  async 'a rollback of a directory'(node) {
    const source = { ...DB, directory: `${node.root}/host/data` }
    mkdirSync(source.directory)
    sh(source.directory, 'printf new | tee f only-new')
    await node.node.run('TAKE', [source])
    sh(source.directory, 'rm only-new; printf old | tee f only-old')
    const aside = listed('db-before', 'old').filter(line => !line.includes('seed'))
    const files = ['host/data', 'host/data/f new', 'host/data/only-new new']
    return rollback(node, [...files, ...aside], source)
  },
  async "setting a move's source aside"(node) {
    await withOldData(node)
    return { steps: [removal(node, 'KEPT_SOURCE')], result: listed('db-before-m', 'old') }
  },
  async "setting a checkpoint's copy aside"(node) {
    await withCheckpoint(node)
    const steps = [() => node.node.run('SET_ASIDE')]
    return { steps, result: listed('db-before', 'new') }
  },
}

for (const [name, prepare] of Object.entries(OPERATIONS))
  t.test(`${name} survives a crash at every step`, async t => {
    const node = await CrashingNode.start(t)
    await node.explore(t, await prepare(node))
  })
