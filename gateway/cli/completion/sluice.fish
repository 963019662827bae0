# fish completion for sluice. The program itself lists the candidates.

function __sluice_complete
    set -l words (commandline -opc)
    set -l current (commandline -ct | string unescape)
    set -l program (string replace -r '^~/' "$HOME/" -- $words[1])
    set -e words[1]
    set -l lines ($program __complete $words "$current" 2>/dev/null)
    set -l flag (string match -r -- '^--[^=]*=' "$current")
    set -l path (string replace -r -- '^--[^=]*=' '' "$current")
    switch "$lines[1]"
        case files
            string join \n -- "$flag"(__fish_complete_path "$path")
        case directories
            string join \n -- "$flag"(__fish_complete_directories "$path")
        case words
            set -e lines[1]
            string join \n -- $lines
    end
end

complete -c sluice -f -a '(__sluice_complete)'
