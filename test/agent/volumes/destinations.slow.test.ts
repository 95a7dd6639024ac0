// Goal: a node backs up one volume to two destinations concurrently, without interference.
// Method: send requests to one agent's volume layer, with real restic.
import { EventEmitter, once } from 'node:events'
import { mkdirSync, statSync, writeFileSync } from 'node:fs'
import t from 'tap'
import { withCommandOutput } from '../../../agent/volumes/before-command.ts'
import { VolumeOrders } from '../../../agent/volumes/orders.ts'
import type { SuspensionDeps } from '../../../agent/volumes/suspension.ts'
import { make } from '../../../proto/codec.ts'
import { type StreamFrame, v1 } from '../../../proto/index.ts'
import { SimClock } from '../../../runtime/clock.ts'
import { duplexPair } from '../../../runtime/duplex.ts'
import { ensurePackages } from '../../lab/install.ts'
import { twoNodes } from './two-nodes.ts'

await ensurePackages(['restic'])

t.test('a backup completes while another waits, and only one marks changed files', async t => {
  const [side] = await twoNodes(t)
  mkdirSync(side.stateDir, { recursive: true })
  const { path } = await side.volumes.create({ name: 'db', labels: {}, options: {} })
  writeFileSync(`${path}/file`, 'old')
  side.volumes.users.add('db')
  const command = new EventEmitter()
  const exec = async (_id: string, line: string): Promise<void> => {
    // The agent first tests the shell with an empty command.
    if (!line.endsWith('dump')) return
    command.emit('started')
    await once(command, 'finish')
  }
  const orders = new VolumeOrders({ ...side, volumes: { ...side.volumes, exec } })
  /** @returns the size of the backup, or its error */
  const backUp = async (name: string, before = ''): Promise<unknown> => {
    const backup = {
      backup: { repository: `${side.stateDir}/${name}`, before },
      readAll: name === 'far',
    }
    const [stream] = duplexPair<StreamFrame, StreamFrame>()
    const frames: StreamFrame[] = []
    t.capture(stream, 'send', (frame: StreamFrame) => frames.push(frame) > 0)
    await orders.serve(
      make(v1.StreamRequest, {}),
      make(v1.VolumeOrder, { volume: 'db', moveId: name, backup }),
      stream,
    )
    return frames.find(({ volume }) => volume?.snapshot)?.volume?.totalBytes ?? frames.at(-1)?.error
  }
  const far = backUp('far', 'dump')
  await Promise.race([far, once(command, 'started')])
  t.equal(await backUp('near'), 3)
  command.emit('finish')
  t.equal(await far, 3)
  writeFileSync(`${path}/file`, 'newer')
  const { ctimeMs } = statSync(`${path}/file`)
  t.equal(await backUp('far'), 5)
  t.equal(statSync(`${path}/file`).ctimeMs, ctimeMs)
})

t.test('a command waits until the output of another has been read', async t => {
  const [clock, reading] = [new SimClock(), new EventEmitter()]
  const deps = { clock, claimed: new Set() } as unknown as SuspensionDeps
  const members = [make(v1.BackupMember, { volume: 'db', order: { backup: { before: 'dump' } } })]
  const { signal } = new AbortController()
  let isRead = false
  const first = withCommandOutput(deps, members, signal, () => once(reading, 'end'))
  const second = withCommandOutput(deps, members, signal, async () => isRead)
  reading.emit('end')
  await first
  isRead = true
  clock.advance(1_000)
  t.equal(await second, true)
})
