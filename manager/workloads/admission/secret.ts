import type { SecretSpec } from '../../../proto/index.ts'
import { objectError } from '../../../runtime/errors.ts'
import { specName } from '../../../services/kinds/object-names.ts'
import { validateSecret } from '../../../services/spec/validate.ts'

/** Validates a secret's spec. @throws StatusError with code InvalidArgument or Unimplemented */
export function normalizeSecretSpec(spec: SecretSpec): SecretSpec {
  validateSecret(spec)
  if (!spec.driver?.name) return spec
  throw objectError(
    'Unimplemented',
    `secret ${specName(spec)}`,
    `secret drivers are not supported (requested driver: ${spec.driver.name}); provide the secret data directly`,
  )
}
