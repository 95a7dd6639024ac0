import { useState } from 'preact/hooks'
import { Select } from './select.tsx'

const YEAR_S = 31_536_000
const CHOICES = [
  ['', 'System'],
  ['light', 'Light'],
  ['dark', 'Dark'],
] as const

/**
 * The theme selector. The choice is stored in a cookie, so that the manager can serve pages in that
 * theme.
 */
export function Theme() {
  const [chosen, setChosen] = useState(document.documentElement.dataset['theme'] ?? '')
  const choose = (theme: string): void => {
    document.documentElement.dataset['theme'] = theme
    document.cookie = `theme=${theme}; path=/; max-age=${YEAR_S}; SameSite=Strict`
    setChosen(theme)
  }
  return (
    <label class="theme">
      Theme
      <Select options={CHOICES} value={chosen} change={choose} />
    </label>
  )
}
