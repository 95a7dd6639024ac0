import { type ComponentChildren, isValidElement, type VNode } from 'preact'
import { useState } from 'preact/hooks'
import { naturalCompare } from '../../services/format/natural.ts'
import { useGradual } from './gradual.ts'

export interface Column<T> {
  readonly head: string
  readonly cell: (row: T) => ComponentChildren
  /** Returns a row's sort key. If this function is omitted, the column is not sortable. */
  readonly sort?: (row: T) => string | number
  /** Whether the column is hidden on narrow screens. */
  readonly isExtra?: boolean
  readonly className?: string
}

export function actionsColumn<T>(cell: Column<T>['cell']): Column<T> {
  return { head: 'Actions', cell, className: 'acts' }
}

export interface TableProps<T> {
  /** The table's accessible name, for screen readers. */
  readonly label: string
  readonly columns: readonly Column<T>[]
  readonly rows: readonly T[]
  /** Shown instead of the table if there are no rows. */
  readonly empty?: ComponentChildren
  /** The number of rows that are shown until the user asks for all. */
  readonly firstRows?: number | undefined
}

/** Rows that have an ID are keyed by it. */
type RowKeys<T> =
  | { readonly keyOf: (row: T) => string }
  | { readonly keyOf?: undefined; readonly rows: readonly { readonly id: string }[] }

export function Table<T>({
  label,
  columns,
  rows,
  keyOf,
  empty,
  firstRows = Infinity,
}: TableProps<T> & RowKeys<T>) {
  const [sorting, setSorting] = useState<{ readonly head: string; readonly isDown: boolean }>()
  const [showsAll, setShowsAll] = useState(false)
  if (rows.length === 0)
    return isValidElement(empty) ? empty : <p class="soft no-rows">{empty ?? 'No items.'}</p>
  const by = columns.find(({ head }) => head === sorting?.head)?.sort
  const sorted = by ? rows.toSorted((a, b) => compare(by(a), by(b))) : rows
  const ordered = sorting?.isDown ? sorted.toReversed() : sorted
  const shown = showsAll ? ordered : ordered.slice(0, firstRows)
  const press = (head: string): void =>
    setSorting({ head, isDown: sorting?.head === head && !sorting.isDown })
  const order = (head: string) =>
    sorting?.head === head ? (sorting.isDown ? 'descending' : 'ascending') : undefined
  const classOf = ({ isExtra, className = '' }: Column<T>): string =>
    `${isExtra ? 'extra' : ''} ${className}`.trim()
  return (
    <div class="rows">
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(column => (
              <th
                key={column.head}
                scope="col"
                class={classOf(column)}
                aria-sort={order(column.head)}
              >
                {column.sort ? (
                  <button type="button" class="head" onClick={() => press(column.head)}>
                    {column.head}
                  </button>
                ) : (
                  column.head
                )}
              </th>
            ))}
          </tr>
        </thead>
        <Body>
          {shown.map(row => (
            <tr key={keyOf ? keyOf(row) : (row as { readonly id: string }).id}>
              {columns.map(column => (
                <td key={column.head} class={classOf(column)} data-head={column.head}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </Body>
      </table>
      {shown.length < rows.length && (
        <button type="button" class="quiet" onClick={() => setShowsAll(true)}>
          Show all {rows.length}
        </button>
      )}
    </div>
  )
}

/** Each batch reuses the elements of the earlier rows, so Preact does not render those again. */
function Body({ children }: { readonly children: readonly VNode[] }) {
  return <tbody>{children.slice(0, useGradual(children.length, 30))}</tbody>
}

function compare(a: string | number, b: string | number): number {
  return typeof a === 'number' && typeof b === 'number'
    ? a - b
    : naturalCompare(String(a), String(b))
}
