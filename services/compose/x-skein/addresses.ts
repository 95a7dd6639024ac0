import type { NetworkAttachmentSpecInit, ServiceSpec } from '../../../proto/index.ts'
import { isTemplate } from '../../template/parser.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { ComposeExtension } from './extension.ts'

/**
 * Fixed addresses per network: a list with one address per slot, or a single template for all
 * slots.
 */
export const addresses: ComposeExtension = {
  read(value, spec, context) {
    const bySlot = new Map(
      value.entries().map(([key, listed]) => [context.networks.get(key)?.name, { key, listed }]),
    )
    const found = new Set<string>()
    const networks = (spec.task?.networks ?? []).map((attachment): NetworkAttachmentSpecInit => {
      const own = bySlot.get(attachment.target ?? '')
      if (own === undefined) return attachment
      found.add(own.key)
      return { ...attachment, addresses: addressesOf(own.listed, attachment) }
    })
    for (const [key, listed] of value.entries())
      if (!found.has(key)) listed.reportError(`the service is not attached to network "${key}"`)
    return { ...spec, task: { ...spec.task, networks } }
  },
  write: (spec, { names }) =>
    Object.fromEntries(
      (spec.task?.networks ?? [])
        .filter(({ addresses }) => singleAddress(spec, addresses) === undefined)
        .map(({ target, addresses }) => [names.network(target), addresses]),
    ),
}

function addressesOf(
  listed: ComposeReader,
  { addresses }: NetworkAttachmentSpecInit,
): readonly string[] {
  if (addresses && addresses.length > 0)
    return listed.fail('specify either ipv4_address or x-skein.addresses, not both')
  return listed.isList
    ? listed.items().map(item => (item.isNull ? '' : item.text()))
    : [listed.text()]
}

/**
 * Returns the value for `ipv4_address:`, or undefined if the addresses can only be expressed as a
 * per-slot list.
 */
export function singleAddress(
  spec: ServiceSpec,
  [first = '', ...others]: readonly string[],
): string | undefined {
  const isOne = spec.mode === 'replicated' && spec.replicated.replicas === 1
  const isSingle = others.length === 0 && (first === '' || isOne || isTemplate(first))
  return isSingle ? first : undefined
}
