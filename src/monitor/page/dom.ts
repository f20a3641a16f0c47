// DOM helpers for this page and the simulator's.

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

export function make<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  className = '',
  ...children: (Node | string)[]
): HTMLElementTagNameMap[Tag] {
  const element = document.createElement(tag);
  element.className = className;
  element.append(...children);
  return element;
}

/** Screen readers announce a text again whenever it's set, even if it hasn't changed. */
export function setText(element: Element, text: string): void {
  if (element.textContent !== text) element.textContent = text;
}

/** Replacing children with themselves would lose the keyboard focus. */
export function setChildren(parent: Element, children: readonly Element[]): void {
  const isSame =
    children.length === parent.children.length &&
    children.every((child, i) => child === parent.children[i]);
  if (!isSame) parent.replaceChildren(...children);
}
