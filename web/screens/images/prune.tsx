import { Eraser } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { UnusedImages } from '../../../services/docker/images/unused.ts'
import { apiRequest } from '../../live/call.ts'
import { type PlanState, usePlan } from '../../live/plan.ts'
import { count, size } from '../../model/text.ts'
import { ConfirmDialog, DialogButton } from '../../parts/action.tsx'
import { CheckInput } from '../../parts/inputs.tsx'
import { Loading } from '../../parts/loading.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { type PrunedImage, prunedImages } from './prune-preview.ts'

export function PruneImages({ done }: { readonly done: () => void }) {
  return (
    <DialogButton
      label="Prune…"
      isDangerous
      icon={Eraser}
      dialog={close => <PruneDialog done={done} close={close} />}
    />
  )
}

function PruneDialog({ done, close }: { readonly done: () => void; readonly close: () => void }) {
  const [includesTagged, setIncludesTagged] = useState(true)
  const filters = encodeURIComponent(JSON.stringify({ dangling: [String(!includesTagged)] }))
  const preview = usePlan(
    () => apiRequest<UnusedImages>('GET', `/api/docker/_skein/images/unused?filters=${filters}`),
    [filters],
  )
  return (
    <ConfirmDialog
      label="Prune…"
      isDangerous
      title="Prune unused images"
      command={includesTagged ? 'docker image prune --all' : 'docker image prune'}
      isIncomplete={!preview.plan && preview.error === ''}
      close={close}
      run={async () => {
        const path = `/api/docker/images/prune?filters=${filters}`
        const pruned = await preview.confirm(token =>
          apiRequest<{ readonly SpaceReclaimed: number }>('POST', `${path}&planToken=${token}`),
        )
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
      <Preview preview={preview} includesTagged={includesTagged} />
    </ConfirmDialog>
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

function Preview({
  preview: { plan: data, error },
  includesTagged,
}: {
  readonly preview: PlanState<UnusedImages>
  readonly includesTagged: boolean
}) {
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
