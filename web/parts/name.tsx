/**
 * Renders a name that can wrap only after a separator. For example, `background_worker.2` can wrap
 * after `background_`.
 */
export function Name({ children }: { readonly children: string }) {
  const parts = children.split(/(?<=[_./:-])(?=\w{3})/)
  return (
    <>
      {parts.map((part, at) => (
        <>
          {at > 0 && <wbr />}
          {part}
        </>
      ))}
    </>
  )
}

export function NameLink({ name, href }: { readonly name: string; readonly href: string }) {
  return (
    <a href={href}>
      <Name>{name}</Name>
    </a>
  )
}

/** A name in a monospaced font, such as an image or a path. */
export function CodeName({ name }: { readonly name: string }) {
  return (
    <code>
      <Name>{name}</Name>
    </code>
  )
}
