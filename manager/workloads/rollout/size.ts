import { codec } from '../../../proto/codec.ts'
import { RolloutCode, type Service, v1 } from '../../../proto/index.ts'
import { rolloutOf } from '../../../services/model/rollout-record.ts'
import type { RolloutChanges } from './advance.ts'

/** The limit for a service and its job. The rest of the transaction is needed for a revision. */
const TOGETHER_MAX_BYTES = 1024 * 1024

const services = codec(v1.Service)

/**
 * A service has up to two large specs, and its hook's job has a third, so the two may not fit in
 * one transaction. The service is then written first, because it has to record that the hook may
 * have run. That write triggers the next pass, which creates the job.
 */
export function withinTransactionLimit(before: Service, changes: RolloutChanges): RolloutChanges {
  const { service, job } = changes
  if (!service || !job) return changes
  if (services.encode(service).length + services.encode(job).length <= TOGETHER_MAX_BYTES)
    return changes
  const [had, has] = [rolloutOf(before), rolloutOf(service)]
  const isRecorded = had.stage === has.stage && had.reason?.code === RolloutCode.HOOK_RUNNING
  return isRecorded ? { ...changes, service: undefined } : { ...changes, job: undefined }
}
