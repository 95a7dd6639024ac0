// Client for the Dispatcher.Image RPC. It streams an image from another node directly into this
// node's engine, without intermediate storage.
import { Readable } from 'node:stream'
import { make } from '../../proto/codec.ts'
import {
  type ImageClaim,
  type ImageOrder,
  type ImageRemoval,
  type ImageVersion,
  type RemovalVerdict,
  type StreamFrame,
  type StreamFrameInit,
  v1,
} from '../../proto/index.ts'
import type { Clock } from '../../runtime/clock.ts'
import { withTimeout } from '../../runtime/deadline.ts'
import { StatusError, toStatusError } from '../../runtime/errors.ts'
import { tryParseJson } from '../../runtime/json.ts'
import type { InspectedImage } from '../../services/docker/images/content.ts'
import { tagPath } from '../../services/docker/images/holders.ts'
import { copyUnderName, loadedId } from '../../services/docker/images/named-copy.ts'
import { errorIn } from '../../services/docker/images/progress.ts'
import { FrameStream, type EngineFrames } from '../../proto/frame-stream.ts'
import { requestEngine } from './http.ts'

/** A transfer is aborted if no data arrives for this long, including time spent queued. */
const STALL_MS = 120_000
const CLAIM_LIMIT_MS = 20_000
const REVIEW_LIMIT_MS = 30_000
const MAX_RESPONSE_BYTES = 64 * 1024

export interface ImageDeps {
  readonly socketPath: string
  readonly clock: Clock
  /**
   * Opens a Dispatcher.Image call to the leader.
   * @throws StatusError Unavailable if the agent has no session
   */
  readonly open: () => EngineFrames
}

/**
 * Loads an image from another node that has it.
 * @returns the image ID on this node, or an empty string if the image was loaded by name
 * @throws StatusError NotFound if no node has the image, Unavailable if the transfer fails
 */
export async function transferImage(deps: ImageDeps, order: ImageOrder): Promise<string> {
  const { image, imageId, imageDigest } = order
  if (imageId !== '' || imageDigest !== '') return receiveImage(deps, order)
  await copyUnderName(image, {
    load: () => receiveImage(deps, { ...order, namesCopy: true }),
    async isCurrent(copyId) {
      const request = { image: { ...order, copyId } }
      const response = await requestLeader(deps, request, CLAIM_LIMIT_MS, 'the check of the copy')
      return response.imageVersion?.id === copyId
    },
    async namedId() {
      const { text } = await callEngine(deps, 'GET', `/images/${image}/json`)
      return (tryParseJson(text) as InspectedImage | undefined)?.Id
    },
    async tag(id) {
      const { status, text } = await callEngine(deps, 'POST', tagPath(id, image))
      if (status !== 201) throw new StatusError('Unavailable', `failed to tag the copy: ${text}`)
    },
  })
  return ''
}

async function callEngine(
  { socketPath, clock }: ImageDeps,
  method: string,
  path: string,
): Promise<{ readonly status: number; readonly text: string }> {
  const aborter = new AbortController()
  const cancel = clock.after(STALL_MS, () => aborter.abort())
  try {
    const request = { method, path, headers: {} }
    const { status, output } = await requestEngine(socketPath, request, aborter.signal)
    return { status, text: await textOf(output) }
  } finally {
    cancel()
  }
}

async function receiveImage(
  { socketPath, clock, open }: ImageDeps,
  order: ImageOrder,
): Promise<string> {
  const frames = open()
  frames.send(make(v1.StreamFrame, { image: order }))
  const stream = new FrameStream(frames, clock, 'asks')
  const aborter = new AbortController()
  stream.on('error', () => aborter.abort())
  const giveUp = (): void =>
    void stream.destroy(
      new StatusError('DeadlineExceeded', `no data arrived for ${STALL_MS / 1_000} s`),
    )
  let cancel = clock.after(STALL_MS, giveUp)
  try {
    const { status } = await stream.head
    if (status !== 200)
      throw new StatusError(
        'Unavailable',
        `the source node's engine responded with status ${status}`,
      )
    const archive = Readable.from(
      watched(stream, () => {
        cancel()
        cancel = clock.after(STALL_MS, giveUp)
      }),
    )
    return await loadImage(socketPath, archive, aborter.signal)
  } catch (error) {
    throw stream.errored ?? error
  } finally {
    cancel()
    stream.destroy()
  }
}

/** @returns the image ID, or an empty string if the archive has a name for the image */
export async function loadImage(
  socketPath: string,
  archive: Readable,
  signal: AbortSignal,
): Promise<string> {
  const request = {
    method: 'POST',
    path: '/images/load?quiet=1',
    headers: { 'content-type': 'application/x-tar' },
  }
  const { status: taken, output } = await requestEngine(socketPath, request, signal, archive)
  const responseText = await textOf(output)
  const error = errorIn(responseText)
  if (taken !== 200 || error !== undefined)
    throw new StatusError(
      'Unavailable',
      `Docker Engine on this node failed to load the image: ${error ?? taken}`,
    )
  return loadedId(responseText)
}

/** Requests the image version that a task must run. */
export async function claimImage(
  deps: Pick<ImageDeps, 'clock' | 'open'>,
  imageClaim: ImageClaim,
): Promise<ImageVersion> {
  const what = 'the request for the image version'
  const { imageVersion } = await requestLeader(deps, { imageClaim }, CLAIM_LIMIT_MS, what)
  return imageVersion ?? make(v1.ImageVersion, {})
}

/** Requests permission to remove an image from this node. */
export async function reviewRemoval(
  deps: Pick<ImageDeps, 'clock' | 'open'>,
  imageRemoval: ImageRemoval,
): Promise<RemovalVerdict> {
  const what = 'the request to remove an image'
  return (await requestLeader(deps, { imageRemoval }, REVIEW_LIMIT_MS, what)).removalVerdict
}

/** Sends a request whose response is a single frame. */
async function requestLeader(
  { clock, open }: Pick<ImageDeps, 'clock' | 'open'>,
  request: StreamFrameInit,
  limitMs: number,
  what: string,
): Promise<StreamFrame> {
  const frames = open()
  const response = new Promise<StreamFrame>((resolve, reject) => {
    frames.onMessage(resolve)
    frames.onEnd(error =>
      reject(error ?? new StatusError('Unavailable', 'the leader did not respond')),
    )
  })
  try {
    frames.send(make(v1.StreamFrame, request))
    return await withTimeout(clock, limitMs, what, response)
  } catch (thrown) {
    const { code, message } = toStatusError(thrown)
    // A manager that is no longer the leader rejects the call with this code.
    if (code !== 'FailedPrecondition') throw thrown
    throw new StatusError('Unavailable', message, { cause: thrown })
  } finally {
    frames.end()
  }
}

async function* watched(
  source: Readable,
  onChunk: () => void,
): AsyncGenerator<Uint8Array, void, undefined> {
  // The stream is still half-open when the archive ends. Destroying it at that point would cancel
  // the request before the response arrives.
  const chunks = source.iterator({ destroyOnReturn: false }) as AsyncIterableIterator<Uint8Array>
  for await (const chunk of chunks) {
    onChunk()
    yield chunk
  }
}

async function textOf(output: AsyncIterable<Uint8Array>): Promise<string> {
  let text = ''
  for await (const chunk of output)
    if (text.length < MAX_RESPONSE_BYTES) text += Buffer.from(chunk).toString('utf8')
  return text
}
