import { useEffect, useState } from 'preact/hooks'
import { messageOf } from '../../../runtime/errors.ts'
import { capitalize } from '../../../services/kinds/enum-names.ts'
import { get } from '../../live/call.ts'
import { useQuery } from '../../live/query.ts'
import { keptEdits, logIn, ssoError } from '../../live/session.ts'
import { resumeFeed } from '../../live/store.ts'
import { Alert } from '../../parts/alert.tsx'
import { Command } from '../../parts/command.tsx'
import './login.css'

export function Login() {
  const [error, setError] = useState(capitalize(ssoError.value))
  const [isBusy, setBusy] = useState(false)
  const [hasEdit, setHasEdit] = useState(false)
  const provider = useQuery(() => get('/api/oidc'), []).data?.login ?? ''
  useEffect(() => {
    document.title = 'Log in · Skein'
    // Opening a `skein ui` link in this tab changes only the URL fragment, so the page must be
    // reloaded to log in.
    const enter = (): void => {
      if (location.hash.startsWith('#code=')) location.reload()
    }
    // The replaced page stores its edit while it unmounts, which is after this page first renders.
    setHasEdit(keptEdits.size > 0)
    const listeners = new AbortController()
    const { signal } = listeners
    addEventListener('hashchange', enter, { signal })
    addEventListener('beforeunload', event => keptEdits.size > 0 && event.preventDefault(), {
      signal,
    })
    return () => listeners.abort()
  }, [])
  const submit = async (event: SubmitEvent): Promise<void> => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    const field = (name: string): string => (form.get(name) as string | null) ?? ''
    setBusy(true)
    setError('')
    try {
      await logIn(field('name'), field('password'), resumeFeed)
    } catch (thrown) {
      setError(capitalize(messageOf(thrown)))
      setBusy(false)
    }
  }
  return (
    <main id="main" class="login">
      <header>
        <i class="logo" />
        <h1>Log in to Skein</h1>
      </header>
      {hasEdit && (
        <p class="notice wait" role="status">
          Your session has ended. Log in as the same user to continue your unsaved edit. Logging in
          as another user discards it. If you use a login link, open it in another tab.
        </p>
      )}
      <div class="card">
        {provider !== '' && (
          <a class="button main" href={provider} target={hasEdit ? '_blank' : undefined}>
            Log in with single sign-on
          </a>
        )}
        <form onSubmit={event => void submit(event)}>
          <label>
            Name
            <input name="name" autocomplete="username" required autofocus />
          </label>
          <label>
            Password
            <input name="password" type="password" autocomplete="current-password" required />
          </label>
          <Alert text={error} />
          <button type="submit" class={provider === '' ? 'main' : ''} disabled={isBusy}>
            Log in
          </button>
        </form>
      </div>
      <p class="soft">No password? Run this command on a manager to get a login link:</p>
      <Command line="skein ui" />
    </main>
  )
}
