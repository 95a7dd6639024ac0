import { useEffect, useRef } from 'preact/hooks'
import { actionWarnings, clearWarnings } from '../live/warnings.ts'
import { Button } from './button.tsx'
import './warnings.css'

/**
 * Shows the warnings about the last action until the user dismisses them, starts another action or
 * leaves the page. If the action itself opens another page, they are shown there.
 */
export function ActionWarnings() {
  const texts = actionWarnings.value
  const notice = useRef<HTMLDivElement>(null)
  useEffect(() => {
    notice.current?.scrollIntoView({ block: 'nearest' })
  }, [texts])
  useEffect(() => {
    const leave = ({ userInitiated }: NavigateEvent): void => {
      if (userInitiated) clearWarnings()
    }
    globalThis.navigation?.addEventListener('navigate', leave)
    return () => globalThis.navigation?.removeEventListener('navigate', leave)
  }, [])
  if (texts.length === 0) return null
  return (
    <div ref={notice} class="notice wait action-warnings" role="alert" aria-label="Warnings">
      <div>
        {texts.map(text => (
          <p key={text}>
            <b>Warning:</b> {text}
          </p>
        ))}
      </div>
      <Button onClick={clearWarnings}>Dismiss</Button>
    </div>
  )
}
