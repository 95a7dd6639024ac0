import type { Edit } from '../bundle.ts'

/** The bugs that backup-year.slow.test.ts injects, one at a time. */
export const BACKUP_MISTAKES: readonly {
  readonly name: string
  readonly edits: readonly Edit[]
}[] = [
  {
    name: 'a former holder is removed before its backups are copied',
    edits: [
      {
        file: 'manager/data/volumes/holders/records.ts',
        from: 'chosen.every(id => copiedTo.includes(id)) &&',
        to: '',
      },
      {
        file: 'manager/data/volumes/holders/loop.ts',
        from: 'id => handovers.has(',
        to: 'id => Boolean(',
      },
    ],
  },
  {
    name: 'an intact copy is removed in favour of a damaged one',
    edits: [
      {
        file: 'manager/data/volumes/holders/copy.ts',
        from: 'checkAll: isHandover',
        to: 'checkAll: false',
      },
    ],
  },
]
