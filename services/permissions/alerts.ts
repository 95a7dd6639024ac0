// Field declarations for alert channels. A channel's URL is a credential.
import type * as P from '../../proto/index.ts'
import { message, plain, secret, status } from './field.ts'
import { ANNOTATIONS } from './specs.ts'

export const ALERT_CHANNEL = message<P.AlertChannel>({
  ...status('id meta destination eventVersion deliveredAtMs failingSinceMs error'),
  spec: message<P.AlertChannelSpec>({
    annotations: ANNOTATIONS,
    ...plain('type stacks severity deploys allowHttp'),
    url: secret(''),
    signingSecret: secret(''),
  }),
  open: secret<readonly P.OpenAlert[]>([]),
  queue: secret<readonly P.AlertMessage[]>([]),
})
