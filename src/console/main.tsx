import { render } from 'preact';

render(<h1>pollux</h1>, document.body);
