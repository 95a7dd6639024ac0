import { type ClusterObjects, withExistingNames } from '../existing-names.ts'
import type { ComposeVariables } from '../file/interpolate.ts'
import { parseComposeFiles } from '../parse.ts'
import type { ComposeOptions, ComposeText, Stack } from '../stack.ts'

/** Compose files in the order they are merged, with the options for reading them. */
export interface ComposeFiles {
  readonly files: readonly ComposeText[]
  readonly options: ComposeOptions
  /** Whether the second file was read only because it has the default name of an override file. */
  readonly hasImplicitOverride?: boolean
  /**
   * The variables to use in legacy mode (ComposeOptions.legacy), in which an env file cannot
   * reference variables from another env file.
   */
  readonly legacyEnv?: ComposeVariables
  /** The text of `.env`, if the file was entered in an editor and has no project directory. */
  readonly variables?: string
}

export interface LoadedProject extends ComposeFiles {
  readonly stack: Stack
}

/**
 * Parses the files, which does not require a cluster.
 * @throws StatusError that lists each error and its position, one per line
 */
export function loadProject(files: ComposeFiles): LoadedProject {
  return { ...files, stack: parseComposeFiles(files.files, files.options) }
}

/** Keeps the names under which the stack is already deployed and has stored its data. */
export function withDeployedNames(project: LoadedProject, cluster: ClusterObjects): Stack {
  const { stack, files, options, legacyEnv = options.env } = project
  return withExistingNames(stack, cluster, changes =>
    parseComposeFiles(files, { ...options, ...(changes.legacy && { env: legacyEnv }), ...changes }),
  )
}
