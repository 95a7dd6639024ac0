// Field declarations for Git links.
import type * as P from '../../proto/index.ts'
import { NO_GIT_SECRETS } from '../git/secrets.ts'
import { message, plain, secret, status } from './field.ts'
import { ANNOTATIONS } from './specs.ts'

export const GIT_LINK = message<P.GitLink>({
  ...status('id meta publicKey credentialId sourceSecretId paused generation head checkError'),
  ...status('failingSinceMs errorGeneration attempt skippedCommit deployedCommit deployedRevision'),
  ...status('forcedCommit reports reportError'),
  spec: message<P.GitLinkSpec>({
    annotations: ANNOTATIONS,
    ...plain('url branch files profiles roles everyMs watch status apiUrl hostKeys caPem'),
  }),
  secrets: secret<P.GitSecrets>(NO_GIT_SECRETS),
})
