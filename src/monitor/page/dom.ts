// DOM helpers for two web pages: the agent's, and the simulator's (scripts/simulator-page).

/** Finds an element that the page is known to have. */
export function select<T extends Element = HTMLElement>(
  selector: string,
  parent: ParentNode = document,
): T {
  const element = parent.querySelector<T>(selector);
  if (element === null) throw new Error(`the page has no ${selector}`);
  return element;
}

export function byId<T extends Element = HTMLElement>(id: string): T {
  return select<T>(`#${CSS.escape(id)}`);
}

/** Creates an element with a class and children. Strings are inserted as text, never as HTML. */
export function makeElement<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  className = '',
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

/**
 * Sets the element's text, but only if it has changed. Setting the same text again would make
 * screen readers announce it again.
 */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/**
 * Replaces the element's children if they have changed. Replacing them with the same elements would
 * lose the keyboard focus.
 */
export function setChildren(parent: Element, children: readonly Element[]): void {
  const isSame =
    children.length === parent.children.length &&
    children.every((child, i) => child === parent.children[i]);
  if (!isSame) parent.replaceChildren(...children);
}
