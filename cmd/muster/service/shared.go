package service

// Command is shared with the job commands, whose API reports errors in the same format.
var Command = command
