import type { Volume } from '../../../proto/index.ts'
import { nameOf } from '../../../services/kinds/object-names.ts'
import { setAsideFrom } from '../../../services/data/set-aside.ts'
import { control } from '../../live/call.ts'
import { titled } from '../../live/volume-titles.ts'
import { commandLine } from '../../model/command-line.ts'
import { Action } from '../../parts/action.tsx'

/** Copies set-aside data back to where it came from. A set-aside container is not a volume. */
export function RestoreSetAside({ volume }: { readonly volume: Volume }) {
  const from = titled(setAsideFrom(volume) ?? '')
  if (from === '' || volume.move || volume.setAside?.containerId || volume.setAside?.partial)
    return null
  return (
    <Action
      label="Restore…"
      title={`Restore the previous data of ${from}`}
      verb="Replace data"
      isDangerous
      command={commandLine('skein volume restore', { '--set-aside': true }, nameOf(volume))}
      run={async () => {
        await control.restoreVolume({ id: volume.id, setAside: true })
        return `${from}: restore started`
      }}
    >
      <p>
        This data replaces the current data of {from}, which is set aside until you remove it. Its
        containers restart. Volumes that they also mount are restored too, if their data was set
        aside at the same time.
      </p>
    </Action>
  )
}
