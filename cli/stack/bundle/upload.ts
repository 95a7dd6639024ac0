import { type PutBundleResponse, WaitReason } from '../../../proto/index.ts'
import { sleep } from '../../../runtime/clock.ts'
import { hasCode } from '../../../runtime/errors.ts'
import type { Bundle } from '../../../services/project/bundle.ts'
import type { Api } from '../../connection.ts'
import type { CommandContext } from '../../context.ts'
import { Failure } from '../../failure.ts'
import { waitOf } from '../../../services/wait/wait.ts'
import type { WaitReporter } from '../../wait/reporter.ts'

/** A request is sent once it reaches either limit. A node syncs each chunk to its disk. */
const BATCH = { bytes: 2 ** 20, chunks: 64 } as const
/** Enough for a leader election, or for a lost node to be marked as down. */
const MAX_FAILURES = 10
const RETRY_MS = 2_000
const POLL_MS = 50
const STALL_MS = 900_000

/** Uploads the chunks that the cluster lacks, and waits while a second node receives a copy. */
export async function uploadBundle(
  { clock, interrupt }: Pick<CommandContext, 'clock' | 'interrupt'>,
  api: { readonly control: Pick<Api['control'], 'putBundle'> },
  stack: string,
  bundle: Bundle,
  waits?: WaitReporter,
): Promise<{ uploadedBytes: number }> {
  const copy = waitOf(WaitReason.WAIT_BUNDLE_COPY, { subject: stack })
  let last: PutBundleResponse | undefined
  let uploadedBytes = 0
  let failures = 0
  let progressAtMs = clock.monotonic()
  while (clock.monotonic() - progressAtMs < STALL_MS) {
    const { nodeId = '', missing = [] } = last ?? {}
    const { chunks, bytes } = await readBatch(bundle, missing)
    try {
      last = await api.control.putBundle({ name: stack, index: bundle.index, chunks, nodeId })
    } catch (error) {
      const isTransient = hasCode(error, 'Unavailable', 'Aborted', 'DeadlineExceeded')
      if (!isTransient || ++failures === MAX_FAILURES) throw error
      last = undefined
      await sleep(clock, RETRY_MS, interrupt)
      continue
    }
    uploadedBytes += bytes
    if (last.missing.length < missing.length) {
      failures = 0
      progressAtMs = clock.monotonic()
    }
    waits?.observe(last.copying ? copy : undefined)
    if (last.copying) await sleep(clock, POLL_MS, interrupt)
    else if (last.missing.length === 0) return { uploadedBytes }
  }
  const message = `the upload of project files made no progress for ${STALL_MS / 60_000} minutes`
  throw new Failure(message, { why: waits?.lines() ?? [] })
}

async function readBatch(
  bundle: Bundle,
  missing: readonly number[],
): Promise<{ chunks: Uint8Array[]; bytes: number }> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for (const position of missing.slice(0, BATCH.chunks)) {
    const chunk = await bundle.chunk(position)
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes >= BATCH.bytes) break
  }
  return { chunks, bytes }
}
