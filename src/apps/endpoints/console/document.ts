/**
 * The HTML skeleton of the console, which the page's scripts fill. It is a string constant, because the build
 * would not copy an HTML file to its output.
 */
export const DOCUMENT = `<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <meta name="color-scheme" content="light dark">
    <title>ecdsa-mpc</title>
    <link rel="icon" href="/icon.svg">
    <link rel="stylesheet" href="/style.css">
    <script type="module" src="/page/main.js"></script>
  </head>
  <body>
    <noscript>This page needs JavaScript.</noscript>
  </body>
</html>
`;

/** The icon: four circles, of which three are filled, like a 3-of-4 threshold. */
export const ICON = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="#2f8f75">
  <circle cx="4" cy="4" r="3"/><circle cx="12" cy="4" r="3"/><circle cx="4" cy="12" r="3"/>
  <circle cx="12" cy="12" r="2.5" fill="none" stroke="#2f8f75"/>
</svg>
`;
