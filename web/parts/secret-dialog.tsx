import { Dialog } from './action.tsx'
import type { Binding } from './binding.ts'
import { Command } from './command.tsx'

/** Shows a generated secret while there is one. Closing the dialog clears it. */
export function SecretDialog({
  title,
  noun,
  value,
  change,
}: Binding<string> & { readonly title: string; readonly noun: string }) {
  if (value === '') return null
  return (
    <Dialog title={title} close={() => change('')}>
      <form method="dialog">
        <p>Copy the {noun} now. It will not be shown again.</p>
        <Command line={value} />
        <div class="buttons">
          <button type="submit">Close</button>
        </div>
      </form>
    </Dialog>
  )
}
