import type { StackFiles } from '../../../proto/console.ts'
import type { Config, Secret, Service } from '../../../proto/index.ts'
import { StatusError } from '../../../runtime/errors.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { HIDDEN } from '../../../services/fields/field.ts'
import { nameOf } from '../../../services/model/object-names.ts'
import type { Control } from '../docker/backend.ts'
import type { DocumentContext } from './documents/queue.ts'

/**
 * Returns the stack's compose file as it was written, and a file generated from its services.
 * @throws StatusError NotFound if the stack has no services
 */
export async function exportStack(
  { control, run }: DocumentContext,
  stack: string,
): Promise<StackFiles> {
  const [{ services }, { networks }, { secrets }, { configs }, { stacks }, { volumes }] =
    await Promise.all([
      control.listServices({}),
      control.listNetworks({}),
      control.listSecrets({}),
      control.listConfigs({}),
      control.listStacks({}),
      control.listVolumes({}),
    ])
  const isOwn = ({ spec }: Config | Secret | Service): boolean =>
    spec?.annotations?.labels[STACK_LABEL] === stack
  const own = services.filter(service => isOwn(service) && !service.retiring)
  if (own.length === 0) throw new StatusError('NotFound', `stack ${stack} has no services`)
  const record = stacks.find(each => nameOf(each.stack) === stack)?.stack
  const leaving = new Set(record?.leaving.map(({ id }) => id))
  const atomic = record?.atomic === true
  const text = await run('composeText', {
    stack,
    services: own,
    networks,
    secrets: secrets.filter(isOwn),
    configs: configs.filter(isOwn),
    volumes: volumes.filter(({ policyStack }) => policyStack === stack),
    leaving,
    atomic,
  })
  return { text, ...(await writtenFile(control, stack)) }
}

async function writtenFile(control: Control, name: string): Promise<Omit<StackFiles, 'text'>> {
  const response = await control.getStackSource({ name })
  const { text = '', variables = '', omission = '' } = response.source?.content ?? {}
  if (text === HIDDEN)
    return { written: null, reason: 'reading the original requires the "secrets" permission' }
  if (text !== '') return { written: { text, variables }, reason: '' }
  return { written: null, reason: omission || 'no file was stored with its last deploy' }
}
