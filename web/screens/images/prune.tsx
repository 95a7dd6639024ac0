import { Eraser } from 'lucide-preact'
import type { UnusedImages } from '../../../services/docker/images/unused.ts'
import { apiRequest } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { count, size } from '../../model/text.ts'
import { Action } from '../../parts/action.tsx'
import { useDialogState } from '../../parts/dialog-state.ts'
import { CheckInput } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { type PrunedImage, prunedImages } from './prune-preview.ts'

export function PruneImages({ done }: { readonly done: () => void }) {
  const [includesTagged, setIncludesTagged] = useDialogState(true)
  return (
    <Action
      label="Prune…"
      title="Prune unused images"
      icon={Eraser}
      command={includesTagged ? 'docker image prune --all' : 'docker image prune'}
      run={async () => {
        const filters = encodeURIComponent(JSON.stringify({ dangling: [String(!includesTagged)] }))
        const path = `/api/docker/images/prune?filters=${filters}`
        const pruned = await apiRequest<{ readonly SpaceReclaimed: number }>('POST', path)
        done()
        return `${size(pruned.SpaceReclaimed)} reclaimed`
      }}
    >
      <p>Images that a container uses or that a rollback needs are kept.</p>
      <CheckInput
        label="Include tagged images"
        hint="An image that you built and did not push cannot be pulled again."
        value={includesTagged}
        change={setIncludesTagged}
      />
      <Preview includesTagged={includesTagged} />
    </Action>
  )
}

const COLUMNS: readonly Column<PrunedImage>[] = [
  { head: 'Image', cell: ({ name }) => <code>{name}</code>, className: 'words' },
  {
    head: 'Nodes',
    cell: ({ nodes }) => (nodes.length > 3 ? count(nodes.length, 'node') : nodes.join(', ')),
  },
  { head: 'Size', cell: ({ bytes }) => size(bytes), className: 'number' },
]

function Preview({ includesTagged }: { readonly includesTagged: boolean }) {
  const { data, error } = useQuery(
    () => apiRequest<UnusedImages>('GET', '/api/docker/_skein/images/unused'),
    [],
  )
  if (error !== '') return <p class="error">Failed to list the unused images: {error}</p>
  if (!data) return <Loading what="unused images" />
  const images = prunedImages(data.images, includesTagged)
  const total = images.reduce((sum, { bytes }) => sum + bytes, 0)
  return (
    <>
      <p role="status">
        <strong>
          {images.length === 0
            ? 'There is nothing to remove.'
            : `${count(images.length, 'image')} will be removed, which frees about ${size(total)}.`}
        </strong>
        {images.length > 0 && ' Layers that several of them share are not counted.'}
      </p>
      {data.warnings.length > 0 && <p class="callout">Not included: {data.warnings.join('; ')}</p>}
      {images.length > 0 && <Table label="Unused images" columns={COLUMNS} rows={images} />}
    </>
  )
}
