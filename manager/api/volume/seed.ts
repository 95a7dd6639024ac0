import type {
  PrepareSeedRequest,
  PrepareSeedResponse,
  ReadSeedRequest,
  SeedReport,
  WriteSeedRequest,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { validateSeedBatch, validateSeedChunk } from '../../../services/project/seed.ts'
import { validateVolume } from '../../../services/spec/validate-volume.ts'
import { discoverVolumes } from '../../data/volumes/discovery.ts'
import { homeVolume } from '../../data/volumes/record.ts'
import { type SeedStepInit, requireLocalData, sendSeedStep } from '../../data/volumes/seed/step.ts'
import { beginChange } from '../../data/volumes/seed/versions.ts'
import type { ControlDeps } from '../deps.ts'
import { requireSpec } from '../sequence.ts'

const STEP_ID = /^[\w.-]{1,100}$/

/**
 * Creates the volume if necessary, and assigns it to a node if it does not have one yet. With
 * `beginsChange`, also starts a new version of its files.
 * @throws StatusError InvalidArgument, or NotFound for an unknown node
 */
export async function prepareSeed(
  deps: ControlDeps,
  request: PrepareSeedRequest,
): Promise<PrepareSeedResponse> {
  const spec = requireSpec(request.spec, 'seed')
  validateVolume(spec)
  requireLocalData(spec)
  const name = specName(spec)
  const fresh = { id: newId(deps.random), nowMs: deps.clock.now() }
  await discoverVolumes(deps, [name])
  return deps.store.update(tx => {
    const [volume] = tx.byName('volume', name)
    if (volume?.copies.length)
      return request.beginsChange ? beginChange(tx, volume, request.mountedFiles) : {}
    homeVolume(tx, spec, tx.resolve('node', request.nodeId).id, fresh)
    return {}
  })
}

/** @throws StatusError in the same cases as runStep() */
export async function readSeed(
  deps: ControlDeps,
  request: ReadSeedRequest,
): Promise<{ report: SeedReport }> {
  const { id, stepId } = request
  // A dry run has not called prepareSeed(), so the volume may not be recorded yet.
  await discoverVolumes(deps, [id])
  if (request.kind === 'list') return runStep(deps, id, { stepId, list: request.list })
  if (request.kind !== 'plan')
    throw new StatusError('InvalidArgument', 'seed: the request must set either list or plan')
  validateSeedBatch(request.plan)
  return runStep(deps, id, { stepId, plan: request.plan })
}

/** @throws StatusError in the same cases as runStep() */
export async function writeSeed(
  deps: ControlDeps,
  request: WriteSeedRequest,
): Promise<{ report: SeedReport }> {
  const { id, stepId } = request
  if (request.kind === 'upload') {
    validateSeedChunk(request.upload)
    return runStep(deps, id, { stepId, upload: request.upload })
  }
  if (request.kind !== 'apply')
    throw new StatusError('InvalidArgument', 'seed: the request must set either upload or apply')
  validateSeedBatch(request.apply)
  return runStep(deps, id, { stepId, apply: request.apply })
}

/** @throws StatusError InvalidArgument, or in the same cases as sendSeedStep() */
async function runStep(
  deps: ControlDeps,
  id: string,
  step: SeedStepInit,
): Promise<{ report: SeedReport }> {
  if (!STEP_ID.test(step.stepId)) throw new StatusError('InvalidArgument', 'seed: invalid step_id')
  return { report: await sendSeedStep(deps, id, step) }
}
