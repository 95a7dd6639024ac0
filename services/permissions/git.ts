// Field declarations for Git links.
import type * as P from '../../proto/index.ts'
import { each, message, plain, secret, status } from './field.ts'
import { ANNOTATIONS } from './specs.ts'

export const GIT_LINK = message<P.GitLink>({
  ...status('id meta publicKey credentialId sourceSecretId paused generation head checkError'),
  ...status('failingSinceMs errorGeneration attempt skippedCommit deployedCommit deployedRevision'),
  ...status('pin forcedCommit ignoreErrorsCommit noCheckpointCommit reports reportError'),
  spec: message<P.GitLinkSpec>({
    annotations: ANNOTATIONS,
    ...plain('url branch files profiles roles everyMs watch status apiUrl hostKeys caPem'),
  }),
  secrets: message<P.GitSecrets>({
    ...each('token username sshKey ageKey registryAuth webhookSecret', secret('')),
    variables: secret<P.GitSecrets['variables']>({}),
  }),
})
