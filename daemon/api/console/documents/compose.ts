// Plans the deploy of a compose file from the console's editor.
import type { ComposeDeployRequest } from '../../../../proto/console.ts'
import { StatusError } from '../../../../runtime/errors.ts'
import { type DeployPlan, planDeploy } from '../../../../services/compose/deploy/plan.ts'
import { loadProject } from '../../../../services/compose/deploy/project.ts'
import type { PlanQueries } from '../../../../services/compose/deploy/queries.ts'
import { standaloneOptions } from '../../../../services/compose/source/standalone.ts'
import { fileEncryptionOf } from '../../../../services/format/ciphertext.ts'
import { SOPS_VALUE } from '../../../../services/format/sops.ts'

export interface ComposeJobInput extends ComposeDeployRequest {
  /** The names of the current versions of secrets and configs, keyed by `STACK KIND NAME`. */
  readonly storedNames: ReadonlyMap<string, string>
}

/**
 * @param queries run by the daemon, with the user's permissions
 * @throws StatusError that lists each error and its position, one per line
 */
export async function planText(
  input: ComposeJobInput,
  queries: PlanQueries,
): Promise<{ readonly plan: DeployPlan; readonly fileWarnings: readonly string[] }> {
  const { text, variables, prune, force, keepImages, ignoreMigrationErrors, storedNames } = input
  requirePlaintext(input)
  const options = standaloneOptions(input, ({ stack, kind, name }) =>
    storedNames.get(`${stack} ${kind} ${name}`),
  )
  let fileWarnings: readonly string[] = []
  const plan = await planDeploy(
    loadProject({ files: [{ fileName: options.fileName, text }], options, variables }),
    // After a rollback, a tag still refers to the bad image, which the console cannot rebuild.
    {
      prune,
      ...(force && { force }),
      avoidEarlierImages: true,
      ...(input.imagesFrom && { imagesFrom: input.imagesFrom }),
      resolveImage: keepImages ? 'never' : undefined,
      ...(ignoreMigrationErrors && { ignoreMigrationErrors }),
      ...(input.skipCheckpoint && { checkpoint: false }),
    },
    { queries, warn: warnings => (fileWarnings = warnings) },
  )
  return { plan, fileWarnings }
}

/** Variables may have been pasted without the metadata at the end of their file. */
function requirePlaintext({ text, variables }: ComposeDeployRequest): void {
  const ofText = fileEncryptionOf(Buffer.from(text))
  const tool =
    ofText ?? (variables.includes(SOPS_VALUE) ? 'SOPS' : fileEncryptionOf(Buffer.from(variables)))
  if (tool === undefined) return
  const alternative = tool === 'SOPS' ? ', or deploy with skein deploy or from Git' : ''
  throw new StatusError(
    'InvalidArgument',
    `${ofText ? 'compose.yaml' : '.env'}: the console cannot decrypt values that are encrypted with ${tool}; paste the decrypted text${alternative}`,
  )
}
