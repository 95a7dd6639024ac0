/** Shows an error. Render it even without a text, so that screen readers announce a later one. */
export function Alert({ text }: { readonly text: string }) {
  return (
    <p class="error" role="alert">
      {text}
    </p>
  )
}
