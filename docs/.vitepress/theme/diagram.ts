/** Draws a `mermaid` block in the browser. The library is large, so only a page with a diagram loads it. */
import libraryUrl from '@mermaid-js/tiny/dist/mermaid.tiny.js?url';
import { useData } from 'vitepress';
import { defineComponent, h, nextTick, onMounted, ref, watch } from 'vue';

let loading: Promise<unknown> | undefined;
let drawn = 0;

const draw = async (text: string, darkMode: boolean): Promise<string> => {
  loading ??= new Promise((onload, onerror) => {
    document.head.append(
      Object.assign(document.createElement('script'), { src: libraryUrl, onload, onerror }),
    );
  });
  await loading;
  const style = getComputedStyle(document.body);
  const colour = (name: string): string => style.getPropertyValue(`--vp-c-${name}`);
  globalThis.mermaid.initialize({
    startOnLoad: false,
    theme: 'base',
    look: 'classic',
    fontFamily: style.fontFamily,
    flowchart: { wrappingWidth: 200, minNodeWidth: 0, subGraphTitleMargin: { top: 6, bottom: 6 } },
    sequence: { mirrorActors: false },
    themeVariables: {
      darkMode,
      background: colour('bg'),
      primaryColor: colour('brand-soft'),
      primaryBorderColor: colour('brand-1'),
      primaryTextColor: colour('text-1'),
      lineColor: colour('text-2'),
      clusterBkg: colour('bg-soft'),
      clusterBorder: colour('border'),
      edgeLabelBackground: colour('bg'),
      noteBkgColor: colour('bg-soft'),
      noteBorderColor: colour('border'),
      noteTextColor: colour('text-1'),
    },
  });
  return (await globalThis.mermaid.render(`diagram-${drawn++}`, text)).svg;
};

export const Diagram = defineComponent(
  (props: { text: string }) => {
    const { isDark } = useData();
    const svg = ref('');
    const redraw = async (): Promise<void> => {
      const drawing = await draw(props.text, isDark.value);
      // The drawing is taller than its text, and would push the section that a link names out of the window.
      const section = document.getElementById(location.hash.slice(1));
      const top = (): number => section?.getBoundingClientRect().top ?? 0;
      const before = top();
      svg.value = drawing;
      await nextTick();
      scrollBy(0, top() - before);
    };
    onMounted(() => watch(isDark, redraw, { immediate: true, flush: 'post' }));
    return () => (svg.value ? h('figure', { class: 'diagram', innerHTML: svg.value }) : h('pre', props.text));
  },
  { props: ['text'] },
);
