// The operations that replace the data of the volume `db`, as requests to a CrashingNode. Each
// function prepares the source, which has the data "new".
import { equal } from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { backupVolumes } from '../../../agent/volumes/backup.ts'
import { offerVolume } from '../../../agent/volumes/transfer.ts'
import { type InitOf, make } from '../../../proto/codec.ts'
import { v1 } from '../../../proto/index.ts'
import { cheapRepository } from '../../support/restic.ts'
import type { CrashingNode, Operation, Request } from './crashes.ts'
import type { Side } from './two-nodes.ts'

const { Step } = v1.RestoreOrder
type Source = InitOf<typeof v1.RestoreOrder>

/** Creates a volume with a seed record, a file that all data has, and one that no other has. */
export async function createData({ volumes }: Side, name: string, text: string): Promise<string> {
  const { path } = await volumes.create({ name, labels: {}, options: {} })
  mkdirSync(`${path}/../.skein-seed`)
  for (const file of ['f', `only-${text}`, '../.skein-seed/record'])
    writeFileSync(`${path}/${file}`, text)
  return path
}

/** Returns what CrashingNode.data() lists for a volume that createData() has filled. */
export function listed(name: string, text: string): readonly string[] {
  const files = ['_data/f', `_data/only-${text}`, '.skein-seed/record']
  const paths = ['', '/_data', '/.skein-seed', ...files.map(file => `/${file} ${text}`)]
  return paths.map(path => `volumes/${name}${path}`)
}

export function removal(node: CrashingNode, kind: keyof typeof v1.VolumeLeftover.Kind): Request {
  return () => node.send({ kind: 'remove', remove: { kind: v1.VolumeLeftover.Kind[kind] } })
}

export async function move(node: CrashingNode): Promise<Operation> {
  const { peer, side } = node
  await createData(peer, 'db', 'new')
  const pass = (last: boolean) => async (): Promise<void> => {
    const opened = await offerVolume(peer, 'db', { toNodeId: side.nodeId, last })
    const fetch = { fromNodeId: peer.nodeId, offer: opened.offer, last }
    await node.send({ kind: 'fetch', fetch }).finally(() => opened.close())
  }
  return {
    steps: [pass(false), pass(true)],
    undo: removal(node, 'PARTIAL'),
    cleanUp: removal(node, 'WORKSPACE'),
    result: [...node.data().filter(line => line.includes('mark')), ...listed('db', 'new')],
  }
}

export async function fromBackup({ peer }: CrashingNode): Promise<Source> {
  await createData(peer, 'db', 'new')
  const repository = `${peer.stateDir}/repository`
  cheapRepository(repository)
  const members = [{ volume: 'db', order: make(v1.BackupOrder, { backup: { repository } }) }]
  const { signal } = new AbortController()
  const [report] = await backupVolumes(peer, { id: 's', members }, signal, () => undefined)
  return { restore: { repository, snapshot: report?.snapshot ?? '' } }
}

export async function fromSetAside({ side }: CrashingNode): Promise<Source> {
  await createData(side, 'saved', 'new')
  return { setAside: 'saved' }
}

export function restoreInPlace(node: CrashingNode, source: Source): Operation {
  const send = (step: number) => node.send({ kind: 'restore', restore: { ...source, step } })
  const hasData = node.data().includes('volumes/db/_data/f old')
  const swap = async (): Promise<void> => {
    const reports = await send(Step.SWAP)
    const isReported = reports.some(({ setAside }) => setAside)
    equal(isReported, hasData, 'the node reports whether it has set data aside')
  }
  return {
    steps: [() => send(Step.STAGE), swap],
    undo: removal(node, 'ROLLBACK'),
    cleanUp: removal(node, 'WORKSPACE'),
    result: [
      ...node.data().filter(line => /saved|mark/.test(line)),
      ...listed('db', 'new'),
      ...(hasData ? listed('db-before-m', 'old') : []),
    ],
  }
}

export function restoreAsNew(node: CrashingNode, source: Source): Operation {
  return {
    steps: [() => node.send({ kind: 'restore', restore: { ...source, step: Step.CREATE } })],
    undo: removal(node, 'PARTIAL'),
    cleanUp: removal(node, 'WORKSPACE'),
    result: listed('db', 'new'),
  }
}
