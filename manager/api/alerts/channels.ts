// Creates, lists, tests and removes alert channels.
import { make } from '../../../proto/codec.ts'
import {
  type AlertChannel,
  type AlertChannelSpec,
  type CreateAlertChannelRequest,
  type CreateAlertChannelResponse,
  type ListAlertChannelsResponse,
  type TestAlertChannelResponse,
  v1,
} from '../../../proto/index.ts'
import { equal } from '../../../runtime/equal.ts'
import { failedPrecondition, messageOf, StatusError } from '../../../runtime/errors.ts'
import { newId } from '../../../runtime/random.ts'
import { describeDestination, validateDestination } from '../../../services/alerts/destination.ts'
import { newSigningSecret } from '../../../services/format/standard-webhooks.ts'
import { redact } from '../../../services/kinds/redact.ts'
import { checkObjectName } from '../../../services/kinds/names.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { isStackPattern } from '../../access/built-in-roles.ts'
import { channelItem } from '../../alerts/queue.ts'
import { sendMessage } from '../../alerts/send.ts'
import type { ControlDeps } from '../deps.ts'

const CHANNELS_MAX = 32
const PATTERNS_MAX = 100
const SECRET_CHARACTERS = { min: 16, max: 256 }

type ById = { readonly id: string }

/** @throws StatusError InvalidArgument, AlreadyExists, ResourceExhausted */
export async function createAlertChannel(
  { store, random }: ControlDeps,
  request: CreateAlertChannelRequest,
): Promise<CreateAlertChannelResponse> {
  const given = validated(request.spec ?? make(v1.AlertChannelSpec, {}))
  const newChannelId = newId(random)
  const newSecret = newSigningSecret(random)
  const { id, signingSecret } = await store.update(tx => {
    const [stored] = request.replace ? tx.byName('channel', specName(given)) : []
    if (!stored && tx.list('channel').length >= CHANNELS_MAX)
      throw new StatusError(
        'ResourceExhausted',
        `a cluster can have at most ${CHANNELS_MAX} alert channels; remove one first`,
      )
    const known = given.signingSecret || (stored?.spec?.signingSecret ?? '')
    const isSigned = given.type === 'webhook'
    const spec = { ...given, signingSecret: isSigned ? known || newSecret : '' }
    const fresh = make(v1.AlertChannel, { id: newChannelId, eventVersion: tx.version })
    const channel = { ...fresh, ...carriedOver(stored, spec), spec }
    const described = { ...channel, destination: describeDestination(spec) }
    if (stored) tx.update('channel', described, { spec: true })
    else tx.create('channel', described)
    return { id: channel.id, signingSecret: isSigned && known === '' ? newSecret : '' }
  })
  const channel = store.view(tx => tx.get('channel', id) ?? null)
  return { channel: channel && redact('channel', channel), signingSecret }
}

/** Messages about other stacks must not reach the new destination. */
function carriedOver(
  stored: AlertChannel | undefined,
  spec: AlertChannelSpec,
): Partial<AlertChannel> {
  if (!stored?.spec) return {}
  const { id, meta, open, queue, eventVersion, deliveredAtMs } = stored
  const hasMessages = spec.type !== 'heartbeat' && stored.spec.type !== 'heartbeat'
  if (!hasMessages || !equal(stored.spec.stacks, spec.stacks)) return { id, meta }
  // The cursor only passes the events that a channel wants, so a new filter would find old ones.
  const isSameFilter =
    stored.spec.deploys === spec.deploys && stored.spec.severity === spec.severity
  return { id, meta, open, queue, deliveredAtMs, ...(isSameFilter && { eventVersion }) }
}

function validated(given: AlertChannelSpec): AlertChannelSpec {
  const name = specName(given)
  checkObjectName(name, 'alert channel')
  const reject = (problem: string): never => {
    throw new StatusError('InvalidArgument', `alert channel ${name}: ${problem}`)
  }
  const spec = {
    ...given,
    annotations: { name, labels: {} },
    url: given.url.trim(),
    signingSecret: given.signingSecret.trim(),
    severity: given.severity || 'warning',
  }
  validateDestination(spec)
  const { type, severity, stacks, signingSecret, deploys } = spec
  if (severity !== 'warning' && severity !== 'critical')
    reject('the severity must be warning or critical')
  if (stacks.length > PATTERNS_MAX) reject(`specify at most ${PATTERNS_MAX} stack patterns`)
  const invalid = stacks.find(pattern => !isStackPattern(pattern))
  if (invalid !== undefined) reject(`"${invalid.slice(0, 200)}" is not a valid stack pattern`)
  if (type === 'heartbeat' && (stacks.length > 0 || deploys || severity === 'critical'))
    reject('a heartbeat carries no alerts, so it takes no stacks, severity or deploys')
  if (signingSecret === '') return spec
  if (type !== 'webhook') reject('only a webhook has a signing secret')
  const { min, max } = SECRET_CHARACTERS
  if (signingSecret.length < min || signingSecret.length > max)
    reject(`the signing secret must have ${min} to ${max} characters`)
  return spec
}

export async function listAlertChannels({
  store,
}: ControlDeps): Promise<ListAlertChannelsResponse> {
  const channels = store.view(tx => tx.list('channel'))
  return {
    channels: channels.map(each => redact('channel', each)),
    queued: Object.fromEntries(channels.map(({ id, queue }) => [id, queue.length])),
  }
}

export async function removeAlertChannel({ store }: ControlDeps, { id }: ById): Promise<object> {
  await store.update(tx => tx.delete('channel', tx.resolve('channel', id).id))
  return {}
}

/** Sends a test message at once, bypassing the queue. */
export async function testAlertChannel(
  { store, clock, random, alerts }: ControlDeps,
  { id }: ById,
): Promise<TestAlertChannelResponse> {
  const channel = store.view(tx => tx.resolve('channel', id))
  if (!alerts) throw failedPrecondition('this manager cannot send alerts')
  const item = channelItem(channel, {
    state: 'test',
    code: 'test',
    message: 'is working; this is a test',
    remedy: '',
  })
  const message = { id: newId(random), timeMs: clock.now(), items: [item], dropped: 0 }
  return sendMessage({ store, clock, alerts }, channel, message).then(
    response => ({ delivered: true, response }),
    (error: unknown) => ({ delivered: false, response: messageOf(error) }),
  )
}
