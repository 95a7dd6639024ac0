// Field declarations for commands that run with a service's settings: one-off jobs and hooks.
import type * as P from '../../proto/index.ts'
import { message, status } from './field.ts'
import { LABEL_VALUES } from './hidden-values.ts'

export const ONE_OFF_SOURCE = message<P.OneOffSource>({
  ...status('serviceId serviceName'),
  serviceLabels: LABEL_VALUES,
})

export const ONE_OFF = message<P.OneOff>({
  ...status('slot nodeId anonymousVolumes detached released timeoutMs discardsOutput'),
  source: ONE_OFF_SOURCE,
})
