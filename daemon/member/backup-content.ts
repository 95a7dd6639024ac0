// Exports and imports the built images and project files of a cluster backup.
import { Readable } from 'node:stream'
import { BundleStore } from '../../agent/bundles/store.ts'
import { contentBackup } from '../../manager/images/backup.ts'
import type { ContentDeps } from '../../manager/images/content.ts'
import { make } from '../../proto/codec.ts'
import { readContentFile } from '../../proto/content-file.ts'
import type { EngineFrames } from '../../proto/frame-stream.ts'
import { v1 } from '../../proto/index.ts'
import type { Caller } from '../../proto/service.ts'
import type { Clock } from '../../runtime/clock.ts'
import { abortAfter } from '../../runtime/deadline.ts'
import { StatusError } from '../../runtime/errors.ts'
import type { Fs } from '../../runtime/fs.ts'
import { loadImage } from '../engine/image.ts'
import type { DaemonConfig } from '../options.ts'

const LOAD_MS = 3_600_000

interface ManagerAccess {
  readonly manager: Pick<ContentDeps, 'store'>
  engineFrames(caller: Caller): Promise<EngineFrames>
}

/** Works on any manager, because the nodes are reached through the leader's relay. */
export function exportContent(
  access: ManagerAccess,
  { clock, random }: Pick<ContentDeps, 'clock' | 'random'>,
  signal: AbortSignal,
): AsyncIterable<Uint8Array> {
  const openStream: ContentDeps['openStream'] = async (nodeId, request) => {
    const frames = await access.engineFrames({ nodeId: '', role: 'local', address: 'local' })
    const call = request.kind === 'engine' ? request.engine : null
    frames.send(make(v1.StreamFrame, { order: { nodeId, call } }))
    return frames
  }
  return contentBackup({ store: access.manager.store, clock, random, openStream }, signal)
}

/** Stores a content file's entries on this host, which must not be running an agent. */
export async function importContent(
  deps: { readonly fs: Fs; readonly clock: Clock },
  { dataDir, engineSocket }: Pick<DaemonConfig, 'dataDir' | 'engineSocket'>,
  source: AsyncIterable<Uint8Array>,
): Promise<void> {
  const bundles = new BundleStore(deps, dataDir)
  await readContentFile(source, async ({ kind, key, data }) => {
    if (kind === 'image') {
      const archive = Readable.from(data, { objectMode: false })
      await abortAfter(deps.clock, LOAD_MS, limit => loadImage(engineSocket, archive, limit))
    } else if ((await bundles.add(key, data)).length > 0)
      throw new StatusError('DataLoss', `project files ${key} are incomplete in the backup`)
  })
}
