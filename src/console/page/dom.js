// Makes nodes from data, and updates them in place: focus, selections and typed text survive a redraw.
// Strings only ever become text nodes or attribute values.

const SVG = "http://www.w3.org/2000/svg";

class Element {
  constructor(tag, props, children) {
    Object.assign(this, { tag, props, children });
  }
}

/**
 * Describes an element: `h("p.soft", { id: "x" }, "text")`. The properties are optional.
 * `key` names an item of a list, `onclick` and the like are listeners, and `value` is only the first value of a field.
 * Children are strings, numbers, elements and arrays. `null`, `undefined` and `false` keep a place empty.
 */
export function h(name, ...rest) {
  const [tag, ...classes] = name.split(".");
  const props = rest[0]?.constructor === Object ? { ...rest.shift() } : {};
  props.class = [...classes, props.class].filter(Boolean).join(" ") || null;
  return new Element(tag, props, rest);
}

/** Makes the children of `root` equal to the description. */
export function render(root, ...children) {
  const focused = document.activeElement;
  patch(root, children);
  // A node that was moved has lost the focus.
  if (focused !== document.activeElement && document.activeElement === document.body && focused?.isConnected) {
    focused.focus({ preventScroll: true });
  }
}

/** Gives each child an identity: its key, or else its position. */
function identify(children, path, found) {
  children.forEach((child, place) => {
    if (Array.isArray(child)) identify(child, `${path}/${place}`, found);
    else if (child instanceof Element) {
      const id = `${path}/${child.tag}:${child.props.key ?? place}`;
      found.set(found.has(id) ? `${id}#${place}` : id, child);
    } else if (child || child === 0) found.set(`${path}/${place}`, String(child));
  });
  return found;
}

const drawn = new WeakMap();

function patch(parent, children) {
  const wanted = identify(children, "", new Map());
  const kept = new Map();
  for (const node of [...parent.childNodes]) {
    const id = drawn.get(node)?.id;
    if (wanted.has(id)) kept.set(id, node);
    // Password managers add nodes of their own.
    else if (id !== undefined) node.remove();
  }
  let cursor = parent.firstChild;
  for (const [id, child] of wanted) {
    const node = kept.get(id) ?? create(parent, id, child);
    if (typeof child !== "string") update(node, child, !kept.has(id));
    else if (node.data !== child) node.data = child;
    while (cursor && !drawn.has(cursor)) cursor = cursor.nextSibling;
    if (node === cursor) cursor = cursor.nextSibling;
    else parent.insertBefore(node, cursor);
  }
}

function create(parent, id, child) {
  const drawing = child.tag === "svg" || parent.namespaceURI === SVG;
  const node = typeof child === "string" ? document.createTextNode(child)
    : drawing ? document.createElementNS(SVG, child.tag) : document.createElement(child.tag);
  drawn.set(node, { id, props: {} });
  return node;
}

function update(node, { props, children }, isNew) {
  const before = drawn.get(node);
  for (const name of new Set([...Object.keys(before.props), ...Object.keys(props)])) {
    const value = props[name];
    if (name === "key" || name === "value" || value === before.props[name]) continue;
    if (name.startsWith("on")) node[name] = value;
    else if (value === false || value == null) node.removeAttribute(name);
    else node.setAttribute(name, value === true ? "" : value);
  }
  before.props = props;
  patch(node, children);
  // Set the value after the children, because a select needs its options first.
  if (isNew && props.value != null) node.value = props.value;
}
