// The jobs that the document process runs. The daemon imports only their types.
import { composeText } from '../../../../services/compose/write/compose-text.ts'
import type { ExportedStack } from '../../../../services/compose/write/stack-objects.ts'
import { planText } from './compose.ts'
import { describeRevisions } from './revisions.ts'

export const DOCUMENT_JOBS = {
  planText,
  describeRevisions,
  composeText: (input: ExportedStack): string => composeText(input.stack, input.services, input),
}

export type DocumentJobs = typeof DOCUMENT_JOBS
