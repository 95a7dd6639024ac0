// What the form needs from the cluster.
import { hasCode } from '../../../runtime/errors.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { control } from '../../live/call.ts'
import { may } from '../../live/permissions.ts'
import { currentUser } from '../../live/session.ts'
import { named } from '../../live/store.ts'
import { stackLabels } from './command-line.ts'
import { defaultNetwork, type FormEdit, isNetworkMode, type WorkloadForm } from './fields.ts'
import type { FormContext } from './validate.ts'

export function formContext(kind: FormContext['kind'], isNew: boolean): FormContext {
  const ids = (table: 'network' | 'secret' | 'volume'): ReadonlyMap<string, string> =>
    new Map(named(table).map(object => [nameOf(object), object.id]))
  return { kind, isNew, networks: ids('network'), secrets: ids('secret'), volumes: ids('volume') }
}

/** The suggestions for a new workload. A user who is limited to some stacks starts in the first. */
export function suggestedFields(): Pick<WorkloadForm, 'stack' | 'networks'> {
  const stacks = (currentUser.value?.grants ?? []).flatMap(grant => grant.stacks)
  const own = stacks.find(name => !name.includes('*') && may('deploy', name))
  const stack = may('deploy') ? '' : (own ?? '')
  return { stack, networks: [{ name: defaultNetwork(stack) }] }
}

/** The networks that the user has added and that do not exist. */
export function missingNetworks(
  { initial, form }: FormEdit,
  context: FormContext,
): readonly string[] {
  const known = new Set(['', 'bridge', ...initial.networks.map(({ name }) => name)])
  return form.networks
    .map(({ name }) => name.trim())
    .filter(name => !known.has(name) && !isNetworkMode(name) && !context.networks.has(name))
}

export async function createNetworks(names: readonly string[], stack: string): Promise<void> {
  for (const name of names) {
    const annotations = { name, labels: stackLabels(stack) }
    await control
      .createNetwork({ spec: { annotations, driver: 'overlay', attachable: true } })
      .catch((error: unknown) => {
        if (!hasCode(error, 'AlreadyExists')) throw error
      })
  }
}
