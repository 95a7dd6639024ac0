/** Lists errors, each with a link to its position in the file. */
export function Errors({
  text,
  go,
}: {
  readonly text: string
  readonly go: (line: number, column: number) => void
}) {
  return (
    <div role="alert" class="notice bad">
      <ul class="mistakes" aria-label="Errors">
        {text.split('\n').map(mistake => {
          const [, line, column, rest = mistake] =
            /^compose\.yaml:(\d+):(\d+): (.*)$/.exec(mistake) ?? []
          return (
            <li key={mistake}>
              {line !== undefined && (
                <button
                  type="button"
                  class="quiet"
                  onClick={() => go(Number(line), Number(column))}
                >
                  Line {line}
                </button>
              )}{' '}
              {rest}
            </li>
          )
        })}
      </ul>
    </div>
  )
}
