// The jobs that the document process runs. The daemon imports only their types.
import type { Service } from '../../../../proto/index.ts'
import {
  type ComposeExportObjects,
  composeText,
} from '../../../../services/compose/write/compose-text.ts'
import { planText } from './compose.ts'
import { describeRevisions } from './revisions.ts'

interface ExportInput extends ComposeExportObjects {
  readonly stack: string
  readonly services: readonly Service[]
}

export const DOCUMENT_JOBS = {
  planText,
  describeRevisions,
  composeText: (input: ExportInput): string => composeText(input.stack, input.services, input),
}

export type DocumentJobs = typeof DOCUMENT_JOBS
