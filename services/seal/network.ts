// Declares what a sealed copy does with each field of a network spec.
import type { NetworkSpec } from '../../proto/index.ts'
import { MTU_OPTION } from '../net/driver-options.ts'
import { each, plain } from '../permissions/field.ts'
import { SEALED_ANNOTATIONS } from './labels.ts'
import { type DropContext, emptied, fields, type SealRule } from './rule.ts'

const KEPT_OPTIONS: readonly string[] = ['encrypted', MTU_OPTION]

function always<T>(value: T): SealRule<T, DropContext> {
  return { seal: () => value }
}

const NETWORK_FIELDS = fields<NetworkSpec, DropContext>({
  annotations: SEALED_ANNOTATIONS,
  driver: always<string>('overlay'),
  configFrom: always<string>(''),
  ...each('internal sealed', always<boolean>(true)),
  ...each('attachable ingress', always<boolean>(false)),
  // The source's networks have these subnets.
  ipam: emptied('subnets'),
  ipv6Ipam: emptied('subnets'),
  driverOptions: {
    seal: options =>
      Object.fromEntries(Object.entries(options).filter(([key]) => KEPT_OPTIONS.includes(key))),
  },
  ...plain('askedDriver encrypted ipv6 mtu'),
})

export function sealedNetwork(spec: NetworkSpec, context: DropContext): NetworkSpec {
  return NETWORK_FIELDS.seal({ ...spec, sealed: true }, context)
}
