// Line icons on a grid of 16 × 16. They are decorative: each one has a text next to it.
const paths = {
  overview: "M2 2h5v6H2zM9 2h5v3H9zM9 7h5v7H9zM2 10h5v4H2z",
  projects: "M8 2l6.5 3L8 8 1.5 5zM1.5 8L8 11l6.5-3M1.5 11L8 14l6.5-3",
  services: "M8 1.5l6 3v7l-6 3-6-3v-7zM2 4.5l6 3 6-3M8 7.5v7",
  jobs: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 4.5V8l2.5 1.5",
  groups: "M8 2a6 6 0 100 12A6 6 0 008 2zM8 2v6h6M8 8l-4.2 4.2",
  savings: "M1.5 4l4.5 4.5 2.5-2.5 6 6M14.5 8v4h-4",
  volumes: "M3 4c0-2.7 10-2.7 10 0v8c0 2.7-10 2.7-10 0zM3 4c0 2.7 10 2.7 10 0M3 8c0 2.7 10 2.7 10 0",
  secrets: "M3.5 7h9v7h-9zM5.5 7V4.5a2.5 2.5 0 015 0V7",
  nodes: "M2 2.5h12V7H2zM2 9h12v4.5H2zM4.5 4.75h1M4.5 11.25h1",
  rollouts: "M13.5 8a5.5 5.5 0 11-1.8-4.1L13.5 5.5M13.5 2v3.5H10",
  sites: "M8 14.5C5 11 3.5 8.5 3.5 6a4.5 4.5 0 019 0c0 2.5-1.5 5-4.5 8.5zM8 4.5a1.5 1.5 0 100 3 1.5 1.5 0 000-3z",
  network: "M6 2h4v3H6zM1.5 11h4v3h-4zM10.5 11h4v3h-4zM8 5v3M3.5 11V8h9v3",
  tasks: "M6 4h8M6 8h8M6 12h8M2 4h1M2 8h1M2 12h1",
  events: "M1.5 8h3l2-5 3 10 2-5h3",
  users: "M8 2a3 3 0 100 6 3 3 0 000-6zM2.5 14c.5-5 10.5-5 11 0",
  audit: "M3.5 1.5h6l3 3v10h-9zM6 8h4M6 11h4",
  menu: "M2 4h12M2 8h12M2 12h12",
};

export type IconName = keyof typeof paths;

export const Icon = ({ name }: { name: IconName }) => (
  <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
    <path d={paths[name]} />
  </svg>
);

export const Logo = () => (
  <svg class="logo" viewBox="0 0 16 16" aria-hidden="true">
    <circle cx="8" cy="3.5" r="2.6" />
    <circle cx="3" cy="12" r="2.6" />
    <circle cx="13" cy="12" r="2.6" />
  </svg>
);
