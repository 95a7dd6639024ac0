import { GitBranch, Pencil } from 'lucide-preact'
import { useState } from 'preact/hooks'
import type { GitLinkStatus, LinkGitResponse } from '../../../proto/index.ts'
import { setupSteps } from '../../../services/git/link-text.ts'
import { control } from '../../live/call.ts'
import { readLinks } from '../../live/git-links.ts'
import { Action, Dialog } from '../../parts/action.tsx'
import { Allowed } from '../../parts/allowed.tsx'
import { Command } from '../../parts/command.tsx'
import { useDraft } from '../../parts/inputs.tsx'
import { formOfLink, LINK_LISTS, linkRequest } from './link-form.ts'
import { LinkInputs } from './link-inputs.tsx'

export function DeployFromGit() {
  return (
    <Allowed right="cluster">
      <SaveLink done={stack => (location.hash = `/stacks/${stack}`)} />
    </Allowed>
  )
}

/** Creates a link, or changes the one in `status`. */
export function SaveLink({
  status,
  done,
}: {
  readonly status?: GitLinkStatus
  readonly done: (stack: string) => void
}) {
  const { form, fields } = useDraft(formOfLink(status?.link?.spec), LINK_LISTS)
  const [saved, setSaved] = useState<{ stack: string; response: LinkGitResponse }>()
  const stack = form.stack.trim()
  const save = async (): Promise<string> => {
    // The request would replace all settings of the existing link.
    if (!status && stack !== '' && (await readLinks(stack)).length > 0)
      throw new Error(`${stack} already has a link; edit it on the stack’s page`)
    const response = await control.linkGit(linkRequest(form, status?.link))
    if (setupSteps(response, '').length === 0) done(stack)
    else setSaved({ stack, response })
    return `${stack}: linked`
  }
  const close = (): void => {
    if (saved) done(saved.stack)
    setSaved(undefined)
  }
  return (
    <>
      <Action
        label={status ? 'Edit link…' : 'Deploy from Git'}
        title={status ? `Edit the link of ${stack}` : 'Deploy from Git'}
        verb={status && status.link?.paused ? 'Save' : 'Save and deploy'}
        icon={status ? Pencil : GitBranch}
        run={save}
      >
        <LinkInputs form={form} fields={fields} status={status} />
      </Action>
      {saved && <Setup response={saved.response} close={close} />}
    </>
  )
}

function Setup({
  response,
  close,
}: {
  readonly response: LinkGitResponse
  readonly close: () => void
}) {
  return (
    <Dialog title="Set up the repository" close={close}>
      <form method="dialog">
        {response.warnings.map(warning => (
          <p key={warning} class="notice wait">
            {warning}
          </p>
        ))}
        {setupSteps(response, location.origin).map(([label, value]) => (
          <div key={value} class="input">
            <span>{label}</span>
            <Command line={value} />
          </div>
        ))}
        {response.webhookSecret !== '' && (
          <p class="soft">The webhook is optional. Without it, a push waits for the next poll.</p>
        )}
        <div class="buttons">
          <button type="submit">Close</button>
        </div>
      </form>
    </Dialog>
  )
}
