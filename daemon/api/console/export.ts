import type { StackFiles } from '../../../proto/console.ts'
import type { Config, Secret, StackSource } from '../../../proto/index.ts'
import { STACK_LABEL } from '../../../services/compose/stack.ts'
import { readExportedStack } from '../../../services/compose/write/stack-objects.ts'
import { HIDDEN } from '../../../services/permissions/field.ts'
import type { DocumentContext } from './documents/queue.ts'

/**
 * Returns the stack's compose file as it was written, and a file generated from its services.
 * @throws StatusError NotFound if the stack has no services
 */
export async function exportStack(
  { control, run }: DocumentContext,
  stack: string,
): Promise<StackFiles> {
  // The version is read first, so that it is never newer than the files.
  const { source, stackVersion = '' } = await control.getStackSource({ name: stack })
  const objects = await readExportedStack(control, stack)
  const isOwn = ({ spec }: Config | Secret): boolean =>
    spec?.annotations?.labels[STACK_LABEL] === stack
  const text = await run('composeText', {
    ...objects,
    secrets: objects.secrets.filter(isOwn),
    configs: objects.configs.filter(isOwn),
    volumes: objects.volumes.filter(({ policyStack }) => policyStack === stack),
  })
  return { text, stackVersion, ...writtenFile(source) }
}

function writtenFile(source: StackSource | null): Pick<StackFiles, 'written' | 'reason'> {
  const { text = '', variables = '', omission = '' } = source?.content ?? {}
  if (text === HIDDEN)
    return { written: null, reason: 'reading the original requires the "secrets" permission' }
  if (text !== '') return { written: { text, variables }, reason: '' }
  if (omission === '') return { written: null, reason: 'no file was stored with its last deploy' }
  return { written: null, reason: `Skein did not store the original: ${omission}` }
}
