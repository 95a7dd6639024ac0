// Creates and removes silences. They are stored in the cluster object, and expire without a write.
import type {
  AlertSilence,
  CreateAlertSilenceRequest,
  CreateAlertSilenceResponse,
} from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { matches } from '../../../services/permissions/permissions.ts'
import { resolveRoutes } from '../../routes/entries.ts'
import { ownerOf } from '../../state/owner.ts'
import { nameOf } from '../../state/store/kinds.ts'
import type { ReadTx } from '../../state/store/types.ts'
import type { ControlDeps } from '../deps.ts'

const SILENCES_MAX = 100
const DAYS_MAX = 30
const NAME = /^[\x21-\x7e]{1,253}$/
const NAMED_KINDS = ['node', 'service', 'container', 'volume', 'network', 'channel'] as const

/** @throws StatusError InvalidArgument, ResourceExhausted */
export async function createAlertSilence(
  { store, clock }: ControlDeps,
  request: CreateAlertSilenceRequest,
): Promise<CreateAlertSilenceResponse> {
  const [name, durationMs] = [request.name.trim(), request.durationMs]
  if (!NAME.test(name))
    throw new StatusError(
      'InvalidArgument',
      'a silence needs the name of a node, stack or other object, in which * matches any characters',
    )
  if (durationMs < 1_000 || durationMs > DAYS_MAX * 86_400_000)
    throw new StatusError(
      'InvalidArgument',
      `a silence must last from 1 second to ${DAYS_MAX} days`,
    )
  const silence = { name, untilMs: clock.now() + durationMs }
  await store.update(tx => {
    const others = activeSilences(tx, clock.now()).filter(each => !isNamed(each, name))
    if (others.length >= SILENCES_MAX)
      throw new StatusError(
        'ResourceExhausted',
        `a cluster can have at most ${SILENCES_MAX} silences; cancel one first`,
      )
    tx.update('cluster', { ...tx.cluster(), alertSilences: [...others, silence] })
  })
  return { silence, matches: store.view(knownNames).some(each => matches(name, each)) }
}

/** @throws StatusError NotFound */
export async function removeAlertSilence(
  { store, clock }: ControlDeps,
  { name }: { readonly name: string },
): Promise<object> {
  await store.update(tx => {
    const active = activeSilences(tx, clock.now())
    const alertSilences = active.filter(each => !isNamed(each, name.trim()))
    if (alertSilences.length === active.length)
      throw new StatusError('NotFound', `silence ${name.slice(0, 100)} not found`)
    tx.update('cluster', { ...tx.cluster(), alertSilences })
  })
  return {}
}

export function activeSilences(tx: ReadTx, nowMs: number): readonly AlertSilence[] {
  return tx.cluster().alertSilences.filter(({ untilMs }) => untilMs > nowMs)
}

function isNamed(silence: AlertSilence, name: string): boolean {
  return silence.name.toLowerCase() === name.toLowerCase()
}

function knownNames(tx: ReadTx): readonly string[] {
  const objects = NAMED_KINDS.flatMap(kind =>
    tx.list(kind).flatMap(each => [nameOf(kind, each), ownerOf(tx, kind, each)]),
  )
  const hosts = [...tx.list('certificate'), ...resolveRoutes(tx).map(({ entry }) => entry)]
  return ['cluster', ...objects, ...hosts.map(({ id }) => id)]
}
